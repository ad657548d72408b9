"""What every client sends."""

from dataclasses import dataclass

# Non-ASCII, including a character that needs a UTF-16 surrogate pair.
CITY = "Zürich 𠮷"
HELP = "Größe of the last run."


@dataclass(frozen=True)
class Push:
    """One gauge, named like its job."""

    address: str
    job: str
    instance: str
    value: int

    @property
    def path(self) -> str:
        return f"/metrics/job/{self.job}/instance/{self.instance}"

    @property
    def url(self) -> str:
        return f"http://{self.address}{self.path}"

    @property
    def text(self) -> str:
        return f'# HELP {self.job} {HELP}\n# TYPE {self.job} gauge\n{self.job}{{city="{CITY}"}} {self.value}\n'
