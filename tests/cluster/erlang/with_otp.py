"""Runs a test script with the `erl` of another release of OTP, which micromamba installs from conda-forge.

    with_otp.py RELEASE FOLDER SCRIPT [ARGUMENT]...

Exit status 77: there is no micromamba."""
import fcntl
import os
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "support"))
import os_process
import runner


def main(release: str, folder: str, *script: str) -> int:
    Path(folder).parent.mkdir(exist_ok=True)
    with open(f"{folder}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not Path(folder, "bin/erl").exists():
            runner.need("micromamba")
            os_process.run("micromamba", "create", "-q", "-y", "-p", folder, "-c", "conda-forge", f"erlang={release}", timeout=None)
    path = f"{folder}/bin:{os.environ['PATH']}"
    return os_process.run(sys.executable, *script, status=None, env=os.environ | {"PATH": path}, stdout=None, stderr=None, timeout=None).returncode


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
