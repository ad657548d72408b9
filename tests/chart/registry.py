"""The registry of checks. Each check lists mutations of the chart that it must detect."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass

from rendering import Chart

Action = Callable[[Chart], None]
# A mutation: a file of the chart, a string in it, and its replacement.
Mutation = tuple[str, str, str]


@dataclass(frozen=True)
class Check:
    description: str
    action: Action
    mutations: tuple[Mutation, ...]


CHECKS: list[Check] = []


def check(description: str, *mutations: Mutation) -> Callable[[Action], Action]:
    """Registers a function that raises `CheckFailed` if the chart does not match the description."""

    def register(action: Action) -> Action:
        CHECKS.append(Check(description, action, mutations))
        return action

    return register
