"""What clients of the Service see when one of three nodes dies. Every request counts."""

import asyncio
import time

from node.pods import ready_condition

from stories.gap import push_once
from stories.gate import Failed, Gate, fault, run, until
from stories.load import Loads

PERIOD_SECONDS = 0.04
# Every nth push, one of these commands starts too.
TOOL_EVERY = 10
TOOLS = ("push --add --job tool", "run --job tool-run --fail-on-push-error -- true", "push --add --job tool", "ctl check")
FAILURES_MAX_SECONDS = 3


def marked(gate: Gate, _: Loads) -> str:
    """With markDeadPods, the leader's node dies, then a follower's; plain pushes fail for at most 3 s."""
    return _lose_nodes(gate, marks=True)


def unmarked(gate: Gate, _: Loads) -> str:
    """The same without markDeadPods; only `push`, `run` and `ctl` must not fail."""
    return _lose_nodes(gate, marks=False)


def _lose_nodes(gate: Gate, *, marks: bool) -> str:
    run("kubectl", "label", "--overwrite", "nodes", "node-0", "node-1", "node-2", "pool=three")
    gate.install("nodeSelector.pool=three", "podAntiAffinity=hard", f"markDeadPods.enabled={str(marks).lower()}")
    gate.settled(3)
    results = []
    for role in ("leader", "follower"):
        leader = gate.leader()
        name, pod = next(item for item in gate.pods().items() if (item[0] == leader) == (role == "leader"))
        gate.dead.add(pod["status"]["podIP"])
        try:
            pushes, errors = asyncio.run(_measure(gate, name))
        finally:
            fault("return-node", pod["spec"]["nodeName"])
        failed = [at for at, why in pushes if why]
        seconds = max(failed, default=0)
        results.append(f"{role}: {len(failed)} of {len(pushes)} pushes failed, the last after {seconds:.1f} s")
        results.append(f"{sum(map(bool, errors))} of {len(errors)} commands failed")
        if any(errors) or not failed or (marks and seconds > FAILURES_MAX_SECONDS):
            raise Failed("; ".join([*results, *filter(None, errors)]))
        gate.settled(3)
    return "; ".join(results)


async def _measure(gate: Gate, pod: str) -> tuple[list[tuple[float, str]], list[str]]:
    """The start and the error of each plain push, and the error of each command, until 5 s after the pod is unready."""
    host, port = gate.address()
    node = gate.pods()[pod]["spec"]["nodeName"]

    def lose() -> float:
        time.sleep(1)
        start = time.monotonic()
        fault("lose-node", node)
        until(lambda: "" if ready_condition(gate.pods()[pod]["status"])["status"] == "False" else f"{pod} is ready")
        time.sleep(5)
        return start

    async def tool(words: str) -> str:
        pipe, variables = asyncio.subprocess.PIPE, {"QUORUMGATE_ENDPOINT": f"{host}:{port}"}
        process = await asyncio.create_subprocess_exec(
            gate.program, *words.split(), stdin=pipe, stdout=pipe, stderr=pipe, env=variables
        )
        _, error = await process.communicate(b"tool_total 1\n")
        return f"{words}: {error.decode()}" if process.returncode else ""

    loss = asyncio.create_task(asyncio.to_thread(lose))
    pushes, tools = [], list[asyncio.Task[str]]()
    while not loss.done():
        pushes.append((time.monotonic(), asyncio.create_task(push_once((host, port)))))
        if len(pushes) % TOOL_EVERY == 0:
            tools.append(asyncio.create_task(tool(TOOLS[len(tools) % len(TOOLS)])))
        await asyncio.sleep(PERIOD_SECONDS)
    return [(at - loss.result(), await push) for at, push in pushes], [await task for task in tools]
