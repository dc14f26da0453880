//! The `radioctl` binary. All code is in the library, because a program's own crate is compiled on one thread.

fn main() -> std::process::ExitCode {
    radioctl::main()
}
