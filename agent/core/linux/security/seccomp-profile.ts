/*
 * The default seccomp profile, equivalent to Docker's (https://docs.docker.com/engine/security/seccomp/). All other
 * system calls fail with EPERM.
 */

export interface SyscallArg {
  readonly index: number;
  readonly value: number;
  readonly valueTwo?: number;
  readonly op: string;
}

/** A rule of `linux.seccomp.syscalls` in the OCI runtime specification. */
export interface SyscallRule {
  readonly names: readonly string[];
  readonly action: string;
  readonly errnoRet?: number;
  readonly args?: readonly SyscallArg[];
}

/** The field `linux.seccomp` of the OCI runtime specification. */
export interface SeccompProfile {
  readonly defaultAction: string;
  readonly defaultErrnoRet?: number;
  readonly architectures: readonly string[];
  readonly syscalls: readonly SyscallRule[];
}

const ALWAYS = [
  'accept accept4 access adjtimex alarm bind brk cachestat capget capset chdir chmod chown chown32',
  'clock_adjtime clock_adjtime64 clock_getres clock_getres_time64 clock_gettime clock_gettime64',
  'clock_nanosleep clock_nanosleep_time64 close close_range connect copy_file_range creat dup dup2 dup3',
  'epoll_create epoll_create1 epoll_ctl epoll_ctl_old epoll_pwait epoll_pwait2 epoll_wait epoll_wait_old',
  'eventfd eventfd2 execve execveat exit exit_group faccessat faccessat2 fadvise64 fadvise64_64 fallocate',
  'fanotify_mark fchdir fchmod fchmodat fchmodat2 fchown fchown32 fchownat fcntl fcntl64 fdatasync',
  'fgetxattr flistxattr flock fork fremovexattr fsetxattr fstat fstat64 fstatat64 fstatfs fstatfs64 fsync',
  'ftruncate ftruncate64 futex futex_requeue futex_time64 futex_wait futex_waitv futex_wake futimesat',
  'getcpu getcwd getdents getdents64 getegid getegid32 geteuid geteuid32 getgid getgid32 getgroups',
  'getgroups32 getitimer getpeername getpgid getpgrp getpid getppid getpriority getrandom getresgid',
  'getresgid32 getresuid getresuid32 getrlimit get_robust_list getrusage getsid getsockname getsockopt',
  'get_thread_area gettid gettimeofday getuid getuid32 getxattr getxattrat inotify_add_watch inotify_init',
  'inotify_init1 inotify_rm_watch io_cancel ioctl io_destroy io_getevents io_pgetevents',
  'io_pgetevents_time64 ioprio_get ioprio_set io_setup io_submit ipc kill landlock_add_rule',
  'landlock_create_ruleset landlock_restrict_self lchown lchown32 lgetxattr link linkat listen listmount',
  'listxattr listxattrat llistxattr _llseek lremovexattr lseek lsetxattr lstat lstat64 madvise',
  'map_shadow_stack membarrier memfd_create memfd_secret mincore mkdir mkdirat mknod mknodat mlock mlock2',
  'mlockall mmap mmap2 mprotect mq_getsetattr mq_notify mq_open mq_timedreceive mq_timedreceive_time64',
  'mq_timedsend mq_timedsend_time64 mq_unlink mremap mseal msgctl msgget msgrcv msgsnd msync munlock',
  'munlockall munmap name_to_handle_at nanosleep newfstatat _newselect open openat openat2 pause',
  'pidfd_open pidfd_send_signal pipe pipe2 pkey_alloc pkey_free pkey_mprotect poll ppoll ppoll_time64',
  'prctl pread64 preadv preadv2 prlimit64 process_mrelease pselect6 pselect6_time64 pwrite64 pwritev',
  'pwritev2 read readahead readlink readlinkat readv recv recvfrom recvmmsg recvmmsg_time64 recvmsg',
  'remap_file_pages removexattr removexattrat rename renameat renameat2 restart_syscall riscv_hwprobe',
  'rmdir rseq rt_sigaction rt_sigpending rt_sigprocmask rt_sigqueueinfo rt_sigreturn rt_sigsuspend',
  'rt_sigtimedwait rt_sigtimedwait_time64 rt_tgsigqueueinfo sched_getaffinity sched_getattr',
  'sched_getparam sched_get_priority_max sched_get_priority_min sched_getscheduler sched_rr_get_interval',
  'sched_rr_get_interval_time64 sched_setaffinity sched_setattr sched_setparam sched_setscheduler',
  'sched_yield seccomp select semctl semget semop semtimedop semtimedop_time64 send sendfile sendfile64',
  'sendmmsg sendmsg sendto setfsgid setfsgid32 setfsuid setfsuid32 setgid setgid32 setgroups setgroups32',
  'setitimer setpgid setpriority setregid setregid32 setresgid setresgid32 setresuid setresuid32 setreuid',
  'setreuid32 setrlimit set_robust_list setsid setsockopt set_thread_area set_tid_address setuid setuid32',
  'setxattr setxattrat shmat shmctl shmdt shmget shutdown sigaltstack signalfd signalfd4 sigprocmask',
  'sigreturn socketcall splice stat stat64 statfs statfs64 statmount statx symlink symlinkat',
  'sync sync_file_range syncfs sysinfo tee tgkill time timer_create timer_delete timer_getoverrun',
  'timer_gettime timer_gettime64 timer_settime timer_settime64 timerfd_create timerfd_gettime',
  'timerfd_gettime64 timerfd_settime timerfd_settime64 times tkill truncate truncate64 ugetrlimit umask',
  'uname unlink unlinkat uretprobe utime utimensat utimensat_time64 utimes vfork vmsplice wait4 waitid',
  'waitpid write writev ptrace process_vm_readv process_vm_writev',
];

const FOR_ARCHITECTURE: Readonly<Record<string, string>> = {
  x64: 'arch_prctl modify_ldt',
  arm64: 'arm_fadvise64_64 arm_sync_file_range sync_file_range2 breakpoint cacheflush set_tls',
};

const WITH_CAPABILITY: Readonly<Record<string, string>> = {
  CAP_DAC_READ_SEARCH: 'open_by_handle_at',
  CAP_SYS_ADMIN:
    'bpf clone clone3 fanotify_init fsconfig fsmount fsopen fspick lookup_dcookie lsm_get_self_attr ' +
    'lsm_list_modules lsm_set_self_attr mount mount_setattr move_mount open_tree perf_event_open quotactl quotactl_fd ' +
    'setdomainname sethostname setns syslog umount umount2 unshare',
  CAP_SYS_BOOT: 'reboot',
  CAP_SYS_CHROOT: 'chroot',
  CAP_SYS_MODULE: 'delete_module init_module finit_module',
  CAP_SYS_PACCT: 'acct',
  CAP_SYS_PTRACE: 'kcmp pidfd_getfd process_madvise',
  CAP_SYS_RAWIO: 'iopl ioperm',
  CAP_SYS_TIME: 'settimeofday stime clock_settime clock_settime64',
  CAP_SYS_TTY_CONFIG: 'vhangup',
  CAP_SYS_NICE: 'get_mempolicy mbind set_mempolicy set_mempolicy_home_node',
  CAP_SYSLOG: 'syslog',
  CAP_BPF: 'bpf',
  CAP_PERFMON: 'perf_event_open',
};

/**
 * Allowed arguments of personality(2): PER_LINUX and PER_LINUX32, each with or without UNAME26, and the query
 * 0xffffffff.
 */
const PERSONALITIES = [0x0, 0x0008, 0x20000, 0x20008, 0xffffffff];

/** CLONE_NEWNS, NEWCGROUP, NEWUTS, NEWIPC, NEWUSER, NEWPID, NEWNET: creating namespaces needs CAP_SYS_ADMIN. */
const CLONE_NAMESPACES = 0x7e020000;
/**
 * Allowed address families of socket(2): all below 3, and these. Not allowed are families that new kernels no longer
 * have, the kernel's cryptography (38, AF_ALG, CVE-2026-31431) and the hypervisor (40, AF_VSOCK). A filter cannot read the
 * family in socketcall(2), which 32-bit x86 programs need, so the AppArmor profile refuses these two as well.
 */
const FAMILIES_BELOW = 3;
const FAMILIES = [
  ...[7, 8, 9, 10, 13, 14, 15, 16, 17, 18, 21, 22, 24, 26, 27, 28, 29, 30, 31, 32, 33, 35, 36],
  ...[39, 41, 42, 43, 44, 45],
];
/** Only AF_UNIX and AF_TIPC have pairs. For another family, socketpair(2) would still load its module and create sockets. */
const PAIR_FAMILIES = [1, 30];
const EPERM = 1;
const ENOSYS = 38;

const ARCHITECTURES: Readonly<Record<string, readonly string[]>> = {
  x64: ['SCMP_ARCH_X86_64', 'SCMP_ARCH_X86', 'SCMP_ARCH_X32'],
  arm64: ['SCMP_ARCH_AARCH64', 'SCMP_ARCH_ARM'],
};

/** Returns the default profile for a container with these capabilities. `architecture` is a value of `process.arch`. */
export function defaultSeccomp(capabilities: readonly string[], architecture: string): SeccompProfile {
  const byCapability = capabilities.flatMap((name) => allow(WITH_CAPABILITY[name]));
  return {
    defaultAction: 'SCMP_ACT_ERRNO',
    defaultErrnoRet: EPERM,
    architectures: ARCHITECTURES[architecture] ?? [],
    syscalls: [
      ...allow(ALWAYS.join(' ')),
      ...allow(FOR_ARCHITECTURE[architecture]),
      { ...rule('socket'), args: [{ index: 0, value: FAMILIES_BELOW, op: 'SCMP_CMP_LT' }] },
      ...FAMILIES.map((family) => withFirstArgument('socket', family)),
      ...PAIR_FAMILIES.map((family) => withFirstArgument('socketpair', family)),
      ...PERSONALITIES.map((value) => withFirstArgument('personality', value)),
      ...byCapability,
      ...(capabilities.includes('CAP_SYS_ADMIN') ? [] : withoutNamespaces()),
    ],
  };
}

/** A filter cannot read the flags of clone3, which are in memory. ENOSYS makes the C library use clone instead. */
function withoutNamespaces(): SyscallRule[] {
  const mask = { index: 0, value: CLONE_NAMESPACES, valueTwo: 0, op: 'SCMP_CMP_MASKED_EQ' };
  return [
    { ...rule('clone'), args: [mask] },
    { names: ['clone3'], action: 'SCMP_ACT_ERRNO', errnoRet: ENOSYS },
  ];
}

function withFirstArgument(name: string, value: number): SyscallRule {
  return { ...rule(name), args: [{ index: 0, value, op: 'SCMP_CMP_EQ' }] };
}

function allow(names: string | undefined): SyscallRule[] {
  return names === undefined ? [] : [rule(names)];
}

function rule(names: string): SyscallRule {
  return { names: names.split(' '), action: 'SCMP_ACT_ALLOW' };
}
