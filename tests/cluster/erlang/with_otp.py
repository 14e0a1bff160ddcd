"""Runs a test script with the `erl` of another release of OTP, which micromamba installs from conda-forge.

    with_otp.py RELEASE FOLDER SCRIPT [ARGUMENT]...

Exit status 77: there is no micromamba."""
import fcntl
import os
import shutil
import subprocess
import sys
from pathlib import Path


def main(release: str, folder: str, *script: str) -> int:
    Path(folder).parent.mkdir(exist_ok=True)
    with open(f"{folder}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not Path(folder, "bin/erl").exists():
            if not shutil.which("micromamba"):
                print(f"skipped: micromamba would install OTP {release}")
                return 77
            subprocess.run(["micromamba", "create", "-q", "-y", "-p", folder, "-c", "conda-forge", f"erlang={release}"], check=True)
    path = f"{folder}/bin:{os.environ['PATH']}"
    return subprocess.run([sys.executable, *script], env=os.environ | {"PATH": path}, check=False).returncode


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
