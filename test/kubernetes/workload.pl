# Holds a lock, reads an open file, and appends numbered lines to a shared log, until /tmp/stop
# exists. Prints "ok N" when fsync has acknowledged a line. Any error but a lost append ends it.
use strict;
use Fcntl qw(:DEFAULT :flock);
use IO::Handle;

$| = 1;
my ($name, $page) = ($ENV{HOSTNAME}, 4096);
chdir "/data" or die "chdir: $!";
open(my $lock, ">", "$name.lock") or die "open: $!";
flock($lock, LOCK_EX) or die "flock: $!";
open(my $out, ">", "$name.pages") or die "open: $!";
print $out pack("N", $_) x ($page / 4) for 0 .. 511;
close($out) or die "close: $!";
sysopen(my $pages, "$name.pages", O_RDONLY | O_DIRECT) or die "open: $!";

my $log;
for (my $n = 0; !-e "/tmp/stop"; $n++) {
  my $at = $n * 331 % 512;
  sysseek($pages, $at * $page, 0);
  sysread($pages, my $bytes, $page) or die "read: $!";
  $bytes eq pack("N", $at) x ($page / 4) or die "wrong bytes in page $at";
  $log or sysopen($log, "log", O_WRONLY | O_APPEND | O_CREAT) or die "open: $!";
  if (syswrite($log, "$name $n\n") && $log->sync) { print "ok $n\n" }
  elsif ($!{EIO}) { print "lost $n\n"; close($log); undef $log }
  else { die "append: $!" }
  select(undef, undef, undef, 0.5);
}
print "stopped\n";
sleep;
