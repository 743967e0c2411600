"""The operator's machine: runs commands as the user ops, prints them, and counts them by step."""

import json
import re
import shlex
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from machines import COMMAND_TIMEOUT_S, OPERATOR, Machines, docker

NEW_PROGRAM = "/opt/test/new/stampede"
OLD_PROGRAM = "/opt/test/old/stampede"

Value = bool | str | list[str]


class Workstation:
    def __init__(self, machines: Machines) -> None:
        self.machines = machines
        self.commands = 0
        self.summary: list[str] = []
        machines.boot(OPERATOR)
        machines.run(OPERATOR, "install -m 600 -o ops /opt/test/id_ed25519 /home/ops/.ssh/")

    @contextmanager
    def step(self, title: str) -> Iterator[None]:
        print(f"\n=== {title}")
        self.commands = 0
        started = time.monotonic()
        yield

        seconds = time.monotonic() - started
        print(f"=== Passed in {seconds:.0f} s. Commands: {self.commands}")
        self.summary.append(f"{self.commands:8}  {seconds:7.0f}  {title}")

    def use_program(self, program: str) -> None:
        self.machines.run(OPERATOR, f"ln -sf {program} /usr/local/bin/stampede")

    def exec_arguments(self, script: str, *options: str) -> list[str]:
        """Returns the arguments with which `docker` runs a script as the operator."""
        target = ["--user=ops", "--workdir=/home/ops", self.machines.container(OPERATOR)]
        return ["exec", *options, *target, "sh", "-ec", script]

    def run(self, command: str, exit_code: int = 0, expect: str = "") -> str:
        """Runs and counts a command of the operator. Its output must contain `expect`."""
        print(f"$ {command}")
        self.commands += 1
        # The trap lets the shell outlive a Ctrl-C, and so report the command's own exit code.
        script = shlex.quote(f"trap : INT; {command}")
        # `timeout` leads a process group, whose id is saved for `kill_command`.
        bounded = f"timeout {COMMAND_TIMEOUT_S} sh -ec {script}"
        arguments = self.exec_arguments(f"echo $$ >command.pid; exec {bounded} 2>&1")

        process = subprocess.Popen(["docker", *arguments], stdout=subprocess.PIPE, text=True)
        assert process.stdout is not None
        output = ""
        for line in process.stdout:
            print(f"  {line.rstrip()}")
            output += line

        code = process.wait()
        assert code == exit_code, f"`{command}` exited with {code} instead of {exit_code}"
        assert expect in output, f"`{command}` did not print {expect!r}"
        return output

    def kill_command(self, signal_number: int) -> None:
        """Signals the command that another thread is running, with its local children."""
        self.query(f'kill -{signal_number} "-$(cat command.pid)"')

    def query(self, script: str) -> str:
        """Runs a check or a preparation of the test, which is neither printed nor counted."""
        return docker(*self.exec_arguments(script))

    def query_json(self, command: str) -> Any:
        return json.loads(self.query(f"{command} -o json"))

    def write(self, path: str, text: str) -> None:
        self.query(f"printf '%s\\n' {shlex.quote(text)} >{path}")

    def edit(self, path: str, setting: str, value: Value) -> None:
        """Sets `section.key` in a TOML file, where any present value must be on one line."""
        print(f"# In {path}: {setting} = {json.dumps(value)}")
        section, key = setting.split(".")
        header = f"\n[{section}]\n"
        text = self.query(f"cat {path}")
        before, _, rest = f"\n{text}\n".partition(header)
        body, next_header, after = f"\n{rest}".partition("\n[")

        line = f"\n{key} = {json.dumps(value)}"
        body, replaced = re.subn(rf"\n{key} = .*", line, body)
        if not replaced:
            body = line + body
        self.write(path, f"{before}{header.rstrip()}{body}{next_header}{after}".strip())

    @contextmanager
    def temporary_edit(self, path: str, setting: str, value: Value) -> Iterator[None]:
        self.query(f"cp {path} before-edit")
        self.edit(path, setting, value)
        yield

        print(f"# In {path}: the edit of {setting} is undone")
        self.query(f"cp before-edit {path}")
