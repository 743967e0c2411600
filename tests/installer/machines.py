"""Test machines: containers on an internal Docker network, each with a fixed name and address."""

import ipaddress
import subprocess
import time
from collections.abc import Callable
from pathlib import Path

NODE_1 = "node1.example"
NODE_2 = "node2.example"
NODE_3 = "node3.example"
NODE_4 = "node4.example"
NODE_5 = "node5.example"
BACKUP = "backup.example"
SEALER = "sealer.example"
BUCKET = "s3.example"
BALANCER = "meterai.example"
OPERATOR = "operator.example"
FOUNDERS = [NODE_1, NODE_2, NODE_3]
HOSTS = [*FOUNDERS, NODE_4, NODE_5, BACKUP, SEALER, BUCKET, BALANCER, OPERATOR]

# These only end a run that hangs, so they are generous.
COMMAND_TIMEOUT_S = 360
WAIT_TIMEOUT_S = 120

CONTAINER_OPTIONS = [
    # systemd needs mounts for its sandboxes. Unlike --privileged, this keeps /proc/sys and /sys
    # read-only, and gives no access to the host's devices, modules or clock.
    "--cap-add=SYS_ADMIN",
    "--security-opt=apparmor=unconfined",
    "--cgroupns=private",
    # systemd needs this for a unit that has both PrivateUsers= and ProtectProc=.
    "--cap-add=SYS_PTRACE",
    "--tmpfs=/run:exec",
    "--tmpfs=/run/lock",
    # Data belongs on a real file system, whichever storage driver Docker has.
    "--volume=/home",
    "--volume=/var/lib",
    "--volume=/var/log",
    "--volume=/var/tmp",
]


def docker(*arguments: str) -> str:
    command = ["docker", *arguments]
    result = subprocess.run(command, capture_output=True, text=True, timeout=COMMAND_TIMEOUT_S)
    assert result.returncode == 0, f"{' '.join(command)} failed:\n{result.stdout}{result.stderr}"
    return result.stdout.strip()


def wait_until(description: str, condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + WAIT_TIMEOUT_S
    while not condition():
        assert time.monotonic() < deadline, f"timed out waiting until {description}"
        time.sleep(0.3)


class Machines:
    """The machines of one scenario. Each has the folder `files` at /opt/test."""

    def __init__(self, name: str, image: str, files: Path) -> None:
        self.name = name
        self.image = image
        self.files = files

        # Fixed addresses need an explicit subnet, so Docker first chooses a free one.
        docker("network", "create", "--internal", name)
        subnet = docker("network", "inspect", "--format={{(index .IPAM.Config 0).Subnet}}", name)
        docker("network", "rm", name)
        docker("network", "create", "--internal", f"--subnet={subnet}", name)
        network = ipaddress.ip_network(subnet)
        self.addresses = {host: network[number] for number, host in enumerate(HOSTS, 11)}

    def container(self, host: str) -> str:
        return f"{self.name}-{host}"

    def existing(self) -> list[str]:
        names = docker("ps", "--all", "--format={{.Names}}").split()
        return [host for host in HOSTS if self.container(host) in names]

    def boot(self, *hosts: str) -> None:
        """Starts machines with empty disks, and waits until they accept ssh."""
        for host in hosts:
            options = [
                f"--name={self.container(host)}",
                f"--hostname={host}",
                f"--network={self.name}",
                f"--ip={self.addresses[host]}",
                f"--volume={self.files}:/opt/test:ro",
                *(f"--add-host={name}:{address}" for name, address in self.addresses.items()),
                *CONTAINER_OPTIONS,
            ]
            docker("run", "--detach", *options, self.image, "sh", "/opt/test/boot.sh")

        for host in hosts:
            self.run(host, "until systemctl is-active multi-user.target; do sleep 0.3; done")

    def destroy(self, *hosts: str) -> None:
        """Kills machines without a shutdown, and deletes their disks."""
        for host in hosts:
            docker("rm", "--force", "--volumes", self.container(host))

    def run(self, host: str, script: str) -> str:
        """Runs a script as root, and returns its output."""
        return docker("exec", self.container(host), "sh", "-ec", script)

    def unit_property(self, host: str, unit: str, name: str) -> str:
        return self.run(host, f"systemctl show --value --property={name} {unit}")

    def print_journals(self) -> None:
        units = ["--unit=stampede*", "--unit=haproxy", "--unit=bucket"]
        journal = ["journalctl", "--no-pager", "--no-hostname", "--lines=40", *units]
        for host in self.existing():
            print(f"\n--- Journal of {host}")
            subprocess.run(["docker", "logs", "--tail=10", self.container(host)], check=False)
            subprocess.run(["docker", "exec", self.container(host), *journal], check=False)

    def remove(self) -> None:
        self.destroy(*self.existing())
        docker("network", "rm", self.name)
