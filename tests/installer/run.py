#!/usr/bin/env -S python3 -B -u
"""Acceptance test of the installer, against real systemd and sshd in Docker containers.

It needs root, on Debian or Ubuntu. `make installer-test` builds the programs and runs it.
"""

import argparse
import re
import secrets
import shutil
import signal
import subprocess
import sys
import tempfile
import traceback
from contextlib import ExitStack
from pathlib import Path

import changes
import recovery
from image import cached_archive
from machines import OPERATOR, Machines, docker
from workstation import Workstation

HERE = Path(__file__).resolve().parent
SCENARIOS = {"changes": changes.run, "recovery": recovery.run}


def existing_file(text: str) -> Path:
    if not Path(text).is_file():
        raise argparse.ArgumentTypeError(f"{text} is not a file")
    return Path(text)


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("--program", type=existing_file, required=True, help="the stampede under test")
    add("--previous", type=existing_file, help="the release from which `changes` upgrades")
    add("--weed", type=existing_file, required=True, help="the program of SeaweedFS")
    add("--cache", type=Path, required=True, help="the folder that keeps the machines' image")
    add("--scenario", action="append", choices=SCENARIOS, help="run only this one; repeatable")
    add("--keep", action="store_true", help="leave the containers running, for debugging")

    arguments = parser.parse_args()
    arguments.scenario = arguments.scenario or list(SCENARIOS)
    if "changes" in arguments.scenario and not arguments.previous:
        parser.error("the scenario `changes` needs --previous")
    return arguments


def copy_program(program: Path, folder: Path) -> None:
    """Copies a program to `folder`, and the libraries that the system lacks to `../lib`."""
    folder.mkdir()
    shutil.copy(program, folder / "stampede")

    linked = subprocess.run(["ldd", program], capture_output=True, text=True).stdout
    assert "not found" not in linked, f"set LD_LIBRARY_PATH for {program}:\n{linked}"
    for library in re.findall(r"=> (/.*) \(", linked):
        if not library.startswith(("/lib", "/usr/lib")):
            shutil.copy(library, folder.parent / "lib")


def collect_files(arguments: argparse.Namespace, files: Path) -> None:
    """Fills the folder that every machine has at /opt/test."""
    (files / "lib").mkdir(parents=True)
    copy_program(arguments.program, files / "new")
    if arguments.previous:
        copy_program(arguments.previous, files / "old")
    shutil.copy(arguments.weed, files / "weed")
    for name in ["boot.sh", "buyers.py", "../../examples/letter.pdf"]:
        shutil.copy(HERE / name, files)
    subprocess.run(["chmod", "-R", "a+rX", files], check=True)

    key = files / "id_ed25519"
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key], check=True)


def run_scenario(scenario: str, machines: Machines) -> bool:
    """Returns whether the scenario passed."""
    try:
        operator = Workstation(machines)
        SCENARIOS[scenario](operator)
    except Exception:
        machines.print_journals()
        print(f"\nFAILED: {scenario}\n{traceback.format_exc()}")
        return False

    print(f"\nPASSED: {scenario}", "commands  seconds  step", *operator.summary, sep="\n")
    return True


def print_kept(machines: Machines) -> None:
    print("\nTo enter the operator's machine, and to remove the machines:")
    print(f"  docker exec -it -u ops -w /home/ops {machines.container(OPERATOR)} bash")
    print(f"  docker rm -fv $(docker ps -aq -f name={machines.name})")
    print(f"  docker network rm {machines.name}")


def main() -> None:
    arguments = parse_arguments()
    # Makes SIGTERM run the clean-up, as Ctrl-C does.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    archive = cached_archive(arguments.cache)
    name = f"stampede-installer-{secrets.token_hex(3)}"

    failed = []
    with ExitStack() as cleanup:
        docker("import", str(archive), name)
        folder = tempfile.mkdtemp(prefix=f"{name}-")
        if arguments.keep:
            cleanup.callback(print, f"  docker rmi {name}; rm -r {folder}")
        else:
            cleanup.callback(shutil.rmtree, folder)
            cleanup.callback(docker, "rmi", name)
        files = Path(folder, "files")
        collect_files(arguments, files)

        for scenario in arguments.scenario:
            machines = Machines(f"{name}-{scenario}", name, files)
            try:
                if not run_scenario(scenario, machines):
                    failed.append(scenario)
            finally:
                if arguments.keep:
                    print_kept(machines)
                else:
                    machines.remove()

    if failed:
        sys.exit(f"These scenarios failed: {', '.join(failed)}")


if __name__ == "__main__":
    main()
