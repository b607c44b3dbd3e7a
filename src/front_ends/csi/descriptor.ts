/**
 * Copies /dev/fuse from a process of another container. Node cannot call pidfd_getfd(2), which
 * came with Linux 5.6, so a few lines of Perl do. Every Debian image has that.
 * @module
 */
import type { ProcessIdentity } from "../../base/world/process_table.ts";

/** The numbers of these system calls are the same on all architectures that Node supports. */
const LAUNCHER = [
  "use POSIX; my ($pidfd_open, $pidfd_getfd) = (434, 438)",
  "my $copy = syscall($pidfd_getfd, syscall($pidfd_open, shift() + 0, 0), 3, 0)",
  '$copy >= 0 or die "Cannot copy the descriptor of a mount: $!\\n"',
  "dup2($copy, 3); exec @ARGV",
].join("; ");

/** The words before a command that gets the descriptor 3 of `holder` as its own. */
export function withDescriptorOf(holder: ProcessIdentity): [string, ...string[]] {
  return ["perl", "-e", LAUNCHER, String(holder.pid)];
}
