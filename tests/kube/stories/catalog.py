"""All stories by name, in the order in which they run."""

from collections.abc import Callable

from stories import losses, names, restarts, security, sizes, tools
from stories.gate import Gate
from stories.load import Load

STORIES: dict[str, Callable[[Gate, Load], str]] = {
    "helm-test": tools.helm_test,
    # Must run before rollout-restart, which adds an annotation to the StatefulSet.
    "larger-volumes": sizes.larger_volumes,
    "leader-deleted": restarts.leader_deleted,
    "process-killed": restarts.process_killed,
    "rollout-restart": restarts.rollout_restart,
    "new-image": restarts.new_image,
    "scale-down": sizes.scale_down,
    "scale-to-one": sizes.scale_to_one,
    "volume-lost": losses.volume_lost,
    "node-lost": losses.node_lost,
    "disk-lost": losses.disk_lost,
    "backup": tools.backup,
    "peer-tls": security.peer_tls,
    "secured": security.secured,
    "slow-names": names.slow_names,
}
