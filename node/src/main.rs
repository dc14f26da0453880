//! The `autoradio-node` binary. All code is in the library, so that it is compiled only once.

fn main() -> std::process::ExitCode {
    autoradio_node::main()
}
