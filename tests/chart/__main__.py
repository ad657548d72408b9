"""Installs the Python packages that the checks need, and runs the checks. Called by `run`."""

from __future__ import annotations

import importlib
import sys
from pathlib import Path

sys.dont_write_bytecode = True
sys.path[:0] = [str(Path(__file__).resolve().parents[1] / name) for name in ("kube", "support")]
importlib.import_module("own_packages").have("helm-python-sdk==0.2.2", "PyYAML==6.0.2")
sys.exit(importlib.import_module("runner").main(sys.argv[1:]))
