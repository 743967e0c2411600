//! Commands, flags and positional arguments.

use crate::support::command_line;
use crate::tool::PROGRAM;

#[test]
fn released_command_lines_still_parse() {
    command_line::check(PROGRAM, &["planted-bugs", "watchdog"]);
}
