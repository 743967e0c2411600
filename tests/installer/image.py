"""Container image of a machine with systemd and sshd, built with debootstrap.

The image has this host's distribution and release, so it can run programs that were built here.
"""

import hashlib
import platform
import subprocess
import tempfile
from pathlib import Path

PACKAGES = [
    "ca-certificates",
    "curl",
    "dbus",
    "haproxy",
    "iproute2",
    "openssh-server",
    "openssl",
    "python3",
    "sudo",
    "systemd",
    "systemd-sysv",
]


def find_mirror(release: str) -> list[str]:
    """Returns apt's first mirror of the release, or nothing for debootstrap's default."""
    query = ["apt-get", "indextargets", "--format", "$(REPO_URI)", f"Release: {release}"]
    query.append(f"Origin: {platform.freedesktop_os_release()['ID'].capitalize()}")
    mirrors = subprocess.check_output(query, text=True).split()
    return [mirror for mirror in mirrors if mirror.startswith("http")][:1]


def cached_archive(cache: Path) -> Path:
    """Returns the archive of the root file system, and builds it if the cache lacks it."""
    release = platform.freedesktop_os_release()["VERSION_CODENAME"]
    packages = ",".join(PACKAGES)
    digest = hashlib.sha256(packages.encode()).hexdigest()[:12]
    archive = cache / f"machine-{release}-{digest}.tar"
    if archive.exists():
        return archive

    print(f"Building {archive}, once. This takes a few minutes.")
    cache.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=cache) as folder:
        root = f"{folder}/root"
        # The namespaces end debootstrap's mounts and processes, even if it is interrupted.
        isolated = ["unshare", "--mount", "--pid", "--kill-child"]
        bootstrap = ["debootstrap", "--variant=minbase", f"--include={packages}", release, root]
        subprocess.run([*isolated, *bootstrap, *find_mirror(release)], check=True)

        partial = Path(folder, "root.tar")
        unused = ["dev", "usr/share/doc", "usr/share/locale", "var/cache/apt", "var/lib/apt"]
        excluded = [f"--exclude=./{path}/*" for path in unused]
        pack = ["tar", "--create", "--numeric-owner", f"--file={partial}", *excluded]
        subprocess.run([*pack, f"--directory={root}", "."], check=True)
        partial.rename(archive)
    return archive
