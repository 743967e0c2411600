#!/usr/bin/env python3
"""Mutation test of the simulation and the drill: `make ledger-mutants`.

cargo-mutants lists small changes to the ledger's rules and storage. A seeded sample of them is
compiled into one copy of the source, where a variable selects the change at run time, because a
build for each would take hours. A change is found if `drill.toml` or the simulation then fails,
or else the scenario for its part of the ledger. For a survivor it also says whether a test fails.
"""

import argparse
import json
import os
import random
import re
import shutil
import signal
import subprocess
import sys
from collections import defaultdict
from dataclasses import dataclass
from pathlib import Path
from typing import Any

FOLDERS = ["src/domain/commands/**", "src/storage/ledger/**"]
# Without the prefix STAMPEDE_, because a node refuses unknown variables that have it.
VARIABLE = "LEDGER_MUTANT"
SWITCH = f"""
pub fn is_mutant(number: u32) -> bool {{
    static CHOSEN: std::sync::OnceLock<Option<u32>> = std::sync::OnceLock::new();
    *CHOSEN.get_or_init(|| std::env::var("{VARIABLE}").ok()?.parse().ok()) == Some(number)
}}
"""
SIMULATION_SEEDS = ["1", "2"]
# The code that only a restore, a portal, a paying gateway or a second clerk reaches, and its scenario.
SCENARIOS = {
    "recovery/set_leases|recovery/lost_payout": "restore-from-backup",
    "commands/recovery/|lowest_issuable|series_with_stock": "lose-majority",
    "portal/|::endpoint |::quota |LedgerScan::visit": "portal-webhooks",
    "refund/approval": "certificate-rotation",
    "refund/attempt|refund/record_payout|refund/fail_transfer": "refund-rush",
}
# They do not count towards the share found.
TESTS = ["domain", "storage"]
# Several times what a run takes. A change that makes one hang is found.
TIMEOUT_S = 240


@dataclass(frozen=True)
class Mutant:
    """One change. Offsets count the characters of its file."""

    number: int
    name: str
    file: str
    body: tuple[int, int]
    changed_body: str


def offset(text: str, position: dict[str, int]) -> int:
    """Converts a line and a column, both counted from 1."""
    lines = text.splitlines(keepends=True)[: position["line"] - 1]
    return sum(map(len, lines)) + position["column"] - 1


def parse(number: int, listed: dict[str, Any], source: Path) -> Mutant | None:
    """Returns None for a change to a planted bug, and for one that cannot be selected at run time."""
    text = (source / listed["file"]).read_text()
    function = listed["function"]
    start, end = (offset(text, listed["span"][side]) for side in ("start", "end"))
    line = text.splitlines()[listed["span"]["start"]["line"] - 1]
    if function is None or re.search("planted|is_active|is_flushed", listed["name"] + line):
        return None
    if listed["genre"] == "FnValue" and "impl " in function["return_type"]:
        return None
    first, last = (offset(text, function["span"][side]) for side in ("start", "end"))
    signature = re.compile(r"(const )?fn \w+[^{]*\{").search(text, first)
    if signature is None or signature[1]:
        return None
    body = (signature.end(), last - 1)
    changed = text[body[0] : start] + listed["replacement"] + text[end : body[1]]
    return Mutant(number, listed["name"], listed["file"], body, changed)


def write_switches(mutants: list[Mutant], original: Path, copy: Path) -> dict[tuple[str, int], Mutant]:
    """Writes each changed body beside the original. Returns the mutant of each line."""
    owners: dict[tuple[str, int], Mutant] = {}
    by_file: dict[str, dict[tuple[int, int], list[Mutant]]] = defaultdict(lambda: defaultdict(list))
    for mutant in mutants:
        by_file[mutant.file][mutant.body].append(mutant)
    shutil.copytree(original / "src", copy / "src", dirs_exist_ok=True)
    for file, bodies in by_file.items():
        text, written, done = (original / file).read_text(), "", 0
        for (start, _), changes in sorted(bodies.items()):
            written += text[done:start] + "\n"
            for mutant in changes:
                branch = f"if stampede_base::is_mutant({mutant.number}) {{ return {{ {mutant.changed_body} }}; }}\n"
                first = written.count("\n") + 1
                owners.update({(file, first + line): mutant for line in range(branch.count("\n"))})
                written += branch
            done = start
        (copy / file).write_text(written + text[done:])
    (copy / "src/base/lib.rs").write_text((original / "src/base/lib.rs").read_text() + SWITCH)
    return owners


def build(candidates: list[Mutant], cargo: list[str], original: Path, copy: Path) -> tuple[list[Mutant], dict[str, str]]:
    """Drops the changes that do not compile. Returns the others, and the programs by name."""
    while True:
        owners = write_switches(candidates, original, copy)
        command = [*cargo, "--no-run", *(f"--test={name}" for name in ["simulation", *TESTS]), "--message-format", "json"]
        result = subprocess.run(command, cwd=copy, stdout=subprocess.PIPE, text=True, check=False)
        messages = [json.loads(line) for line in result.stdout.splitlines()]
        if result.returncode == 0:
            return candidates, {it["target"]["name"]: it["executable"] for it in messages if it.get("executable")}
        errors = [it["message"] for it in messages if it.get("message", {}).get("level") == "error"]
        lines = [(span["file_name"], span["line_start"]) for error in errors for span in error["spans"]]
        broken = {owners[line] for line in lines if line in owners}
        if not broken:
            sys.exit("the build failed outside the changes:\n" + "".join(error["rendered"] for error in errors))
        candidates = [mutant for mutant in candidates if mutant not in broken]


def failure(command: list[str], environment: dict[str, str]) -> str | None:
    """Returns None if the command succeeds, and otherwise its line that says the most."""
    with subprocess.Popen(
        command, env=os.environ | environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
    ) as process:
        try:
            output = process.communicate(timeout=TIMEOUT_S)[0]
        except subprocess.TimeoutExpired:
            # A drill removes its nodes before it exits.
            process.send_signal(signal.SIGINT)
            process.communicate()
            return "timed out"
    telling = re.search(r"^(safety\s.*|test .* FAILED|seed \d+: .*|.*guards\.\w+: .*|error.*|.*panicked.*)$", output, re.MULTILINE)
    return None if process.returncode == 0 else telling[0][:240] if telling else f"exit code {process.returncode}"


def drill(scenario: str, number: int | None, programs: dict[str, str], tool: str, run: Path) -> str | None:
    """Returns why a drill failed, or None. Without a number, the code is unchanged."""
    shutil.rmtree(run, ignore_errors=True)
    options = ["--seed", "1", "--fail-on", "safety", "--node-binary", programs["stampede"], "--out", str(run)]
    command, environment = [tool, "run", scenario, *options], {VARIABLE: str(number)}
    why = failure(command, environment)
    # A change can keep a drill from reaching a verdict, but so can a busy machine.
    if why and "violated" not in why:
        shutil.rmtree(run, ignore_errors=True)
        why = failure(command, environment)
    return why and f"{Path(scenario).name}: {why}"


def judge(number: int | None, programs: dict[str, str], tool: str, run: Path) -> str | None:
    """Returns how the short drill or the simulation failed, or None."""
    if why := drill(str(Path(__file__).with_name("drill.toml")), number, programs, tool, run):
        return why
    for seed in SIMULATION_SEEDS:
        environment = {VARIABLE: str(number), "STAMPEDE_SIM_SEED": seed}
        if why := failure([programs["simulation"], "one_seed", "--ignored"], environment):
            return f"simulation: {why}"
    return None


def scenario_for(mutant: Mutant) -> str | None:
    """Returns None if the short drill can reach the change."""
    return next((scenario for pattern, scenario in SCENARIOS.items() if re.search(pattern, mutant.name)), None)


def failing_test(mutant: Mutant, programs: dict[str, str]) -> str:
    """Says whether the integration tests of the mutant's layer notice it."""
    layer = Path(mutant.file).parts[1]
    why = failure([programs[layer]], {VARIABLE: str(mutant.number)})
    return f"tests/{layer} fails: {why}" if why else f"tests/{layer} passes too"


def check_baseline(why: str | None) -> None:
    """Takes the result of the unchanged code."""
    if why:
        sys.exit(f"the unchanged code fails, so a failure would prove nothing: {why}")


def main() -> None:
    """Builds the sample, and prints a line for each change."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--count", type=int, default=60)
    parser.add_argument("--only", type=int, nargs="+", help="judges only the changes with these numbers")
    parser.add_argument("--cargo-mutants", required=True)
    parser.add_argument("--tool", required=True, help="stampede-chaos")
    parser.add_argument("--folder", type=Path, required=True, help="receives the copy of the source, and the last run")
    parser.add_argument("cargo", nargs="+", help="cargo test, with its options")
    arguments = parser.parse_args()

    original, copy = Path.cwd(), arguments.folder / "source"
    shutil.rmtree(copy, ignore_errors=True)
    shutil.copytree(original, copy, ignore=shutil.ignore_patterns("target", ".git"), symlinks=True)
    files = [f"--file={folder}" for folder in FOLDERS]
    listed = json.loads(subprocess.check_output([arguments.cargo_mutants, "mutants", "--workspace", "--list", "--json", *files]))
    random.Random(arguments.seed).shuffle(listed)
    # Up to half of the changes do not compile.
    parsed = (parse(number, one, original) for number, one in enumerate(listed[: 2 * arguments.count]))
    wanted = [mutant for mutant in parsed if mutant and (not arguments.only or mutant.number in arguments.only)]
    viable, programs = build(wanted, arguments.cargo, original, copy)

    run, sample, found, violations = arguments.folder / "run", viable[: arguments.count], 0, 0
    check_baseline(judge(None, programs, arguments.tool, run))
    for name in TESTS:
        check_baseline(failure([programs[name]], {}))
    for needed in sorted({scenario for mutant in sample if (scenario := scenario_for(mutant))}):
        check_baseline(drill(needed, None, programs, arguments.tool, run))
    for mutant in sample:
        why = judge(mutant.number, programs, arguments.tool, run)
        if not why and (scenario := scenario_for(mutant)):
            why = drill(scenario, mutant.number, programs, arguments.tool, run)
        found += why is not None
        violations += why is not None and ("violated" in why or why.startswith("simulation"))
        verdict, detail = ("found   ", why) if why else ("SURVIVED", failing_test(mutant, programs))
        print(f"{verdict} {mutant.number:3} {mutant.name}\n    {detail}", flush=True)
    print(f"{found} of {len(sample)} changes were found; {found - violations} of them kept a drill from a verdict, twice")


if __name__ == "__main__":
    main()
