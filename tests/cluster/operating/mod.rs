//! Tests of what operators and their surroundings do to a node.

mod process;
