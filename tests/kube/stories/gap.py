"""Measures the longest time without a successful push through the Service.

The load is open-loop: each push starts on time, on a new connection, and is not retried. The Service still routes
some connections to a dead pod, and a client that waited for those or backed off would measure its own delay.
"""

import asyncio
import collections
import itertools
import time
from collections.abc import Callable

from stories.load import TIMEOUT_SECONDS

# With a third of the pushes routed to a dead pod, the resolution is about 10 ms.
PERIOD_SECONDS = 0.005
BEFORE_SECONDS = 1
AFTER_SECONDS = 2
PUSH = b"PUT /metrics/job/gap HTTP/1.1\r\nHost: gate\r\nConnection: close\r\nContent-Length: 6\r\n\r\ngap 1\n"


def longest_gap(successes: list[float], start: float, end: float) -> float:
    """The longest interval without a success that ends after `start`, or is still open at `end`."""
    previous = max((at for at in successes if at <= start), default=start)
    times = [previous, *(at for at in successes if start < at < end), end]
    return max(later - earlier for earlier, later in itertools.pairwise(times))


def measure_gap(address: tuple[str, int], inject: Callable[[], None]) -> str:
    """Calls `inject` under load, and describes the gap and the failed attempts."""
    return asyncio.run(_measure(address, inject))


async def _measure(address: tuple[str, int], inject: Callable[[], None]) -> str:
    successes: list[float] = []
    failures: collections.Counter[str] = collections.Counter()

    async def push() -> None:
        if failure := await push_once(address):
            failures[failure] += 1
        else:
            successes.append(time.monotonic())

    async with asyncio.TaskGroup() as pushes:

        async def push_until(is_over: Callable[[], bool]) -> float:
            while not is_over():
                pushes.create_task(push())
                await asyncio.sleep(PERIOD_SECONDS - time.monotonic() % PERIOD_SECONDS)
            return time.monotonic()

        start = time.monotonic()
        before = await push_until(lambda: time.monotonic() > start + BEFORE_SECONDS)
        injection = asyncio.create_task(asyncio.to_thread(inject))
        earliest_end = await push_until(injection.done) + AFTER_SECONDS
        end = await push_until(
            lambda: max(successes, default=0) > earliest_end or time.monotonic() > earliest_end + TIMEOUT_SECONDS
        )
    await injection  # Outside the task group, which would wrap its exception.
    reasons = ", ".join(f"{count} {reason}" for reason, count in failures.most_common()) or "none"
    return (
        f"gap {longest_gap(successes, before, end) * 1000:.0f} ms "
        f"({longest_gap(successes, start, before) * 1000:.0f} ms before the fault), "
        f"failed attempts of {len(successes) + failures.total()}: {reasons}"
    )


async def push_once(address: tuple[str, int]) -> str:
    """Pushes once. Returns why the push failed, or "" on success."""
    try:
        async with asyncio.timeout(TIMEOUT_SECONDS):
            reader, writer = await asyncio.open_connection(*address)
            try:
                writer.write(PUSH)
                status = (await reader.readuntil(b"\r\n\r\n")).split()[1].decode()
            finally:
                writer.close()
    except ConnectionRefusedError:
        return "refused"
    except TimeoutError:
        return "timed out"
    except (OSError, EOFError):
        return "disconnected"
    return "" if status == "200" else f"with status {status}"
