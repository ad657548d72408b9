"""Maps container images to local binaries."""

from collections.abc import Iterable
from pathlib import Path


class Images:
    """One local binary per image, or `/` for all binaries of this machine."""

    def __init__(self, programs: Iterable[str]):
        self._programs = dict(program.split("=", 1) for program in programs)

    def find(self, image: str) -> tuple[str, str]:
        """The binary's local path and its path inside the image. Ignores the registry."""
        tagged = image.split("/")[-1].split("@")[0]
        name = tagged if tagged in self._programs else tagged.split(":")[0]
        if name not in self._programs:
            raise LookupError(f"no binary is configured for the image {name}: see --image")
        program, _, image_path = self._programs[name].partition(":")
        return program, image_path or f"/{Path(program).name}"
