"""Sends the valid and invalid requests that schemathesis derives from docs/openapi.yaml."""

import subprocess
import sys
from pathlib import Path

from scenarios import OPTIONAL_ROUTES, Scene
from spec import CONFORMANCE, write_closed

OPTIONS = (
    f"--checks=not_a_server_error,{','.join(CONFORMANCE)}",
    "--phases=examples,coverage,fuzzing",
    "--max-examples=15",
    "--seed=1",
    "--generation-deterministic",
    "--max-redirects=0",
    "--suppress-health-check=too_slow",
    "--warnings=off",
    "--no-color",
    # The replica would connect to each generated address. The cluster scenario covers this operation.
    "--exclude-operation-id=addMember",
)


def schemathesis(scene: Scene, name: str, *filters: str) -> None:
    # Without --web.enable-lifecycle, so that /-/quit does not end the test.
    web = scene.with_data(name, "--web.enable-admin-api", "--limits.disk-free-bytes=0", *OPTIONAL_ROUTES)
    directory = scene.site.directory
    command = Path(sys.executable).with_name("schemathesis"), "run", write_closed(directory), f"--url=http://{web}"
    # The environment is empty, so that no proxy applies.
    env = {"PYTHONHASHSEED": "0"}
    done = subprocess.run(
        [*command, *OPTIONS, *filters], cwd=directory, env=env, capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stdout + done.stderr


def reads(scene: Scene) -> None:
    """generated reads get documented responses, and no server error"""
    schemathesis(scene, "generated-reads", "--include-method-regex=GET|HEAD|OPTIONS")


def writes(scene: Scene) -> None:
    """generated writes get documented responses, and no server error"""
    schemathesis(scene, "generated-writes", "--exclude-method-regex=GET|HEAD|OPTIONS")


# Reads have their own replica, because the writes include a wipe.
CHECKS = (reads, writes)
