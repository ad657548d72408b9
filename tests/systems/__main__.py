"""`run` calls this twice: to check the files, and within `drill` to follow the documentation pages."""

import sys
import time

import files
import stack
from gateway import Gateway
from replicas import new_site
from setups import ansible, headless, kfuse, kube_prometheus, profiles
from shell import new_checkout

SETUPS = {
    "ansible": ("monitoring", "prometheus-pushgateway", ansible.follow),
    "kube-prometheus": ("monitoring", "pushgateway", kube_prometheus.follow),
    "profiles": ("monitoring", "pushgateway", profiles.follow),
    "headless": ("default", "pushgateway", headless.follow),
    "kfuse": ("kfuse", "kfuse-pushgateway", kfuse.follow),
}


def check_files() -> None:
    with new_site() as site, new_checkout(site):
        for check in files.CHECKS:
            check()
            print(f"ok   {check.__doc__}", flush=True)


def follow(setup: str) -> None:
    namespace, name, steps = SETUPS[setup]
    start = time.monotonic()
    with new_site() as site, new_checkout(site):
        stack.define_kinds()
        for step in steps(Gateway(site, setup, namespace, name)):
            print(f"ok   {setup} {time.monotonic() - start:3.0f} s  {step}", flush=True)


def main(part: str, *chosen: str) -> None:
    if unknown := set(chosen) - SETUPS.keys():
        sys.exit(f"unknown setup {', '.join(unknown)}; the setups are {', '.join(SETUPS)}")
    if part == "files":
        check_files()
        return
    for setup in chosen or SETUPS:
        follow(setup)
    print("all passed; tests/systems/README.md lists the stand-ins")


main(*sys.argv[1:])
