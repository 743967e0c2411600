//! Commands, flags, positional arguments and their environment variables.

use crate::PROGRAM;
use crate::support::command_line;

#[test]
fn released_command_lines_still_parse() {
    command_line::check(PROGRAM, &[]);
}
