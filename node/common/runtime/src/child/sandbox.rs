//! Confines a program that reads untrusted input: Landlock limits its files, and seccomp takes the network away.
//!
//! Both restrict one thread and the processes that it starts. So each confined program is started by a thread of its
//! own, which does nothing else afterwards.

use std::{
    collections::BTreeMap,
    env,
    fs::File,
    io,
    path::{Path, PathBuf},
    process::{Child, Command},
    sync::OnceLock,
    thread,
};

use landlock::{
    ABI, Access, AccessFs, PathBeneath, Ruleset, RulesetAttr, RulesetCreatedAttr, RulesetError, RulesetStatus,
    path_beneath_rules,
};
use seccompiler::{
    BpfProgram, SeccompAction, SeccompCmpArgLen, SeccompCmpOp, SeccompCondition, SeccompFilter, SeccompRule,
    sock_filter,
};

/// The rights to files as of Linux 6.2. An older kernel enforces those that it knows.
const RIGHTS: ABI = ABI::V3;

/// The places of programs and their libraries. Not all of `/usr`, because `/usr/local` may hold settings and data.
const PROGRAM_PATHS: [&str; 13] = [
    "/bin",
    "/lib",
    "/lib64",
    "/usr/bin",
    "/usr/lib",
    "/usr/lib64",
    "/usr/local/bin",
    "/usr/local/lib",
    "/etc/ld.so.cache",
    "/dev/urandom",
    "/nix/store",
    "/gnu/store",
    "/home/linuxbrew/.linuxbrew",
];

/// The variables that a confined program keeps. The others may hold the node's secrets.
const VARIABLES: [&str; 2] = ["PATH", "LD_LIBRARY_PATH"];

const DENIED_CALLS: &[libc::c_long] = &[
    // The network, and local services such as the admin socket. io_uring can also open sockets.
    libc::SYS_socket,
    libc::SYS_connect,
    libc::SYS_bind,
    libc::SYS_sendto,
    libc::SYS_sendmsg,
    libc::SYS_sendmmsg,
    libc::SYS_io_uring_setup,
    // Other processes of the same user, which include the node.
    libc::SYS_ptrace,
    libc::SYS_process_vm_readv,
    libc::SYS_process_vm_writev,
    libc::SYS_pidfd_getfd,
    libc::SYS_pidfd_send_signal,
    libc::SYS_kill,
    libc::SYS_tkill,
    libc::SYS_tgkill,
    libc::SYS_rt_sigqueueinfo,
    libc::SYS_rt_tgsigqueueinfo,
    // Changes of files that Landlock does not check, or not on every kernel.
    libc::SYS_truncate,
    libc::SYS_fchmodat,
    FCHMODAT2,
    #[cfg(target_arch = "x86_64")]
    libc::SYS_chmod,
    libc::SYS_setxattr,
    libc::SYS_lsetxattr,
];
/// libc does not name this call on every architecture. Its number is the same on all.
const FCHMODAT2: libc::c_long = 452;

/// `F_SETOWN` and `F_SETOWN_EX`.
const FCNTL_SET_OWNER: [u64; 2] = [8, 15];
/// `FIOSETOWN` and `SIOCSPGRP`.
const IOCTL_SET_OWNER: [u64; 2] = [0x8901, 0x8902];

/// On amd64, each call has a second number for x32 programs, with bit 30 set (`seccomp(2)`). This filter loads the
/// number, and denies all of those.
const DENY_X32: [sock_filter; 4] = [
    sock_filter { code: (libc::BPF_LD | libc::BPF_W | libc::BPF_ABS) as u16, jt: 0, jf: 0, k: 0 },
    sock_filter { code: (libc::BPF_JMP | libc::BPF_JGE | libc::BPF_K) as u16, jt: 0, jf: 1, k: 1 << 30 },
    sock_filter { code: libc::BPF_RET as u16, jt: 0, jf: 0, k: libc::SECCOMP_RET_ERRNO | libc::EPERM.unsigned_abs() },
    sock_filter { code: libc::BPF_RET as u16, jt: 0, jf: 0, k: libc::SECCOMP_RET_ALLOW },
];

/// What this kernel lets the process use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct SandboxSupport {
    /// Whether Landlock limits a confined program's files.
    pub(super) has_landlock: bool,
    /// Whether seccomp keeps it from the network and from other processes.
    pub(super) has_seccomp: bool,
}

impl SandboxSupport {
    /// Tries both on a thread of their own. The first call blocks briefly.
    pub(super) fn get() -> Self {
        static SUPPORT: OnceLock<SandboxSupport> = OnceLock::new();
        let probe = || Self {
            has_landlock: Sandbox::new(Path::new("/bin/sh")).limit_files().is_ok_and(|is_enforced| is_enforced),
            has_seccomp: deny_calls().is_ok(),
        };
        *SUPPORT.get_or_init(|| {
            let probed = thread::Builder::new().name("sandbox-probe".into()).spawn(probe).map(|it| it.join());
            // If the test itself fails, each start tries both, and reports their errors.
            probed.ok().and_then(Result::ok).unwrap_or(Self { has_landlock: true, has_seccomp: true })
        })
    }
}

/// A snap cannot run in the sandbox, because the start of its own confinement needs privileges.
pub(super) fn is_snap(canonical_program: &Path) -> bool {
    canonical_program.ends_with("bin/snap")
}

/// The files that one run of a program may use, besides programs and libraries.
#[derive(Debug)]
pub(super) struct Sandbox {
    program: PathBuf,
    input: Option<File>,
    folder: Option<PathBuf>,
}

impl Sandbox {
    /// Allows no file. The program can still use the descriptors that it inherits.
    pub(super) fn new(program: &Path) -> Self {
        Self { program: program.to_owned(), input: None, folder: None }
    }

    /// Lets the program open this file for reading.
    pub(super) fn with_input(self, input: File) -> Self {
        Self { input: Some(input), ..self }
    }

    /// Lets the program read and write the files in this folder.
    pub(super) fn with_folder(self, folder: &Path) -> Self {
        Self { folder: Some(folder.to_owned()), ..self }
    }

    /// Starts a confined program, and calls `wait` on the thread that started it. That thread must outlive the program,
    /// because its end sends the parent-death signal. Blocks.
    pub(super) fn run<T: Send>(
        self,
        mut command: Command,
        wait: impl FnOnce(Child) -> io::Result<T> + Send,
    ) -> io::Result<T> {
        Self::clear_environment(&mut command);
        let run = move || {
            self.enter()?;
            let child = command.spawn()?;
            // The command holds the child's ends of its pipes.
            drop(command);
            wait(child)
        };
        thread::scope(|scope| {
            let start = thread::Builder::new().spawn_scoped(scope, run)?;
            start.join().map_err(|_| io::Error::other("the thread that starts the program has panicked"))?
        })
    }

    pub(super) fn clear_environment(command: &mut Command) {
        command.env_clear().envs(VARIABLES.into_iter().filter_map(|name| Some((name, env::var_os(name)?))));
        // Debian's ffmpeg may load OpenBLAS, which would reserve memory for each core.
        command.env("OPENBLAS_NUM_THREADS", "1");
    }

    /// Confines the calling thread for good, as far as the kernel can.
    pub(super) fn enter(self) -> io::Result<()> {
        let (support, program) = (SandboxSupport::get(), self.program.canonicalize()?);
        if is_snap(&program) {
            return Ok(());
        }
        if support.has_landlock {
            Self { program, ..self }.limit_files().map_err(io::Error::other)?;
        }
        if support.has_seccomp {
            deny_calls().map_err(io::Error::other)?;
        }
        Ok(())
    }

    /// Returns whether the kernel enforces the limits.
    fn limit_files(self) -> Result<bool, RulesetError> {
        let own_libraries = self.program.parent().filter(|it| it.ends_with("bin")).map(|bin| bin.with_file_name("lib"));
        let search_path = env::var_os("LD_LIBRARY_PATH").unwrap_or_default();
        let searched = env::split_paths(&search_path).filter(|path| path.is_absolute());
        let readable = PROGRAM_PATHS.map(PathBuf::from).into_iter().chain(own_libraries).chain(searched);
        let writable = self.folder.into_iter().chain(["/dev/null".into()]);
        let input = self.input.map(|file| Ok::<_, RulesetError>(PathBeneath::new(file, AccessFs::ReadFile)));
        let status = Ruleset::default()
            .handle_access(AccessFs::from_all(RIGHTS))?
            .create()?
            .add_rules(path_beneath_rules(readable.chain([self.program]), AccessFs::from_read(RIGHTS)))?
            .add_rules(path_beneath_rules(writable, AccessFs::from_all(RIGHTS) & !AccessFs::Execute))?
            .add_rules(input)?
            .restrict_self()?;
        Ok(status.ruleset != RulesetStatus::NotEnforced)
    }
}

fn deny_calls() -> Result<(), seccompiler::Error> {
    let mut rules: BTreeMap<i64, Vec<SeccompRule>> = DENIED_CALLS.iter().map(|call| (*call as _, Vec::new())).collect();
    let names_another_process = SeccompCondition::new(0, SeccompCmpArgLen::Dword, SeccompCmpOp::Ne, 0)?;
    rules.insert(libc::SYS_prlimit64 as _, vec![SeccompRule::new(vec![names_another_process])?]);
    // The owner of a descriptor is sent a signal when it is ready.
    let has_command = |commands: &[u64]| {
        let rule = |command| {
            SeccompRule::new(vec![SeccompCondition::new(1, SeccompCmpArgLen::Dword, SeccompCmpOp::Eq, command)?])
        };
        commands.iter().copied().map(rule).collect::<Result<Vec<_>, _>>()
    };
    rules.insert(libc::SYS_fcntl as _, has_command(&FCNTL_SET_OWNER)?);
    rules.insert(libc::SYS_ioctl as _, has_command(&IOCTL_SET_OWNER)?);
    if cfg!(target_arch = "x86_64") {
        seccompiler::apply_filter(&DENY_X32)?;
    }
    let denial = SeccompAction::Errno(libc::EPERM.unsigned_abs());
    let filter = SeccompFilter::new(rules, SeccompAction::Allow, denial, env::consts::ARCH.try_into()?)?;
    seccompiler::apply_filter(&BpfProgram::try_from(filter)?)
}

#[cfg(test)]
mod tests {
    use std::{fs, net::TcpListener, process::Stdio};

    use super::*;

    fn succeeds(sandbox: Sandbox, script: &str) -> bool {
        let mut command = Command::new("/bin/bash");
        command.args(["-c", script]).env("AUTORADIO_SECRET", "1").stdout(Stdio::null()).stderr(Stdio::null());
        sandbox.run(command, |mut child| child.wait()).unwrap().success()
    }

    fn shell() -> Sandbox {
        Sandbox::new(Path::new("/bin/bash"))
    }

    #[test]
    fn program_reads_only_its_input_and_writes_only_its_folder() {
        if !SandboxSupport::get().has_landlock {
            return autoradio_skip::skip("the kernel has no Landlock");
        }
        let (data, work) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let [input, key] = ["input", "key"].map(|name| data.path().join(name).display().to_string());
        for path in [&input, &key] {
            fs::write(path, "text").unwrap();
        }
        let sandbox = || shell().with_input(File::open(&input).unwrap()).with_folder(work.path());
        assert!(succeeds(sandbox(), &format!("cat {input} >{}/copy", work.path().display())));
        let (folder, pid) = (data.path().display(), std::process::id());
        for denied in [
            format!("cat {key}"),
            format!("ls {folder}"),
            format!("echo >{input}"),
            format!("rm {key}"),
            format!("cat /proc/{pid}/environ"),
        ] {
            assert!(!succeeds(sandbox(), &denied), "{denied}");
        }
        assert_eq!(fs::read_to_string(key).unwrap(), "text", "the caller is not confined");
    }

    #[test]
    fn program_reaches_neither_the_network_nor_its_parent() {
        if !SandboxSupport::get().has_seccomp {
            return autoradio_skip::skip("the kernel has no seccomp");
        }
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        assert!(succeeds(shell(), "[[ -z $AUTORADIO_SECRET ]] && ulimit -c 0"));
        for denied in [format!("echo >/dev/tcp/127.0.0.1/{port}"), format!("echo >/dev/udp/127.0.0.1/{port}")] {
            assert!(!succeeds(shell(), &denied), "{denied}");
        }
        assert!(!succeeds(shell(), "kill -0 $PPID"));
    }

    #[test]
    fn program_can_neither_choose_the_owner_of_a_descriptor_nor_use_x32_calls() {
        if !SandboxSupport::get().has_seccomp {
            return autoradio_skip::skip("the kernel has no seccomp");
        }
        let is_denied = |call: &str| succeeds(shell(), &format!("perl -e 'pipe R, W; {call}; exit($! != 1)'"));
        assert!(is_denied("fcntl R, 8, getppid") && !is_denied("fcntl R, 9, 0"));
        assert!(!cfg!(target_arch = "x86_64") || is_denied("syscall 0x40000027"));
    }
}
