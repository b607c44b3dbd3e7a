/**
 * Texts of the manual pages in addition to summary and options, by "group command". Loaded only for
 * `help`. A test parses the examples with the options of each command, so that they stay correct.
 * @module
 */
import type { Manual } from "./manual.ts";

const WILDCARDS =
  'Paths are absolute (/data/x) or contain the masters (alluxio://h1:19998,h2:19998/data/x). In each component "*" matches any characters except "/"; quote it, so that the shell does not expand it. A backslash before "*" means the character itself. A slash at the end is ignored: "/data/*/" matches files, too.';
const COPIES =
  "A file appears only when it is complete. Existing files of the cluster are replaced only with --overwrite, and stay until the new file is complete. This includes incomplete files of clients that were killed.";
const REPORTS = "With --format json or yaml, the output can be parsed by programs.";

export const MANUALS: Readonly<Record<string, Manual>> = {
  "fs ls": {
    description: [
      "Columns: mode, owner, group, size in bytes (for a directory, its number of entries), state in the under store (NOT_PERSISTED, TO_BE_PERSISTED, PERSISTED or LOST), modification time, cached share, and path.",
      WILDCARDS,
    ],
    examples: [
      ["fs ls /data", "lists a directory"],
      ["fs ls -R -h /data", "lists everything below it, with sizes such as 64.00MB"],
      ["fs ls --sort size -r '/logs/*.gz'", "lists matching files, largest first"],
      ["fs ls --format json /data", "prints JSON"],
    ],
    seeAlso: ["fs stat", "fs du", "fs count"],
  },
  "fs stat": {
    description: [WILDCARDS],
    examples: [
      ["fs stat /data/x", "shows all metadata of a file"],
      ["fs stat -f '%N %z' '/data/*'", "shows names and sizes"],
      ["fs stat --file-id 67108863", "shows the file with this id"],
      ["fs stat --format json /data/x", "prints JSON"],
    ],
    seeAlso: ["fs ls", "fsadmin getBlockInfo"],
  },
  "fs test": {
    exitCodes: [
      ["0", "The property is true."],
      ["1", "The property is false."],
      ["3", "The path does not exist."],
    ],
    examples: [["fs test -d /data", "tests whether the path is a directory"]],
    seeAlso: ["fs stat"],
  },
  "fs du": {
    examples: [
      ["fs du -h -s /data", "shows the total size of a directory"],
      ["fs du -m '/data/*'", "shows sizes, and how much of them is in memory"],
    ],
    seeAlso: ["fs count"],
  },
  "fs count": {
    examples: [["fs count /data", "shows the number of files and directories"]],
    seeAlso: ["fs du"],
  },
  "fs location": {
    examples: [["fs location /data/x", "lists the workers that have the file"]],
    seeAlso: ["fs stat"],
  },
  "fs masterInfo": { examples: [["fs masterInfo", "shows the leader"]], seeAlso: ["info report"] },
  "fs leader": { examples: [["fs leader", "shows the leader's host"]], seeAlso: ["fs masterInfo"] },
  "fs mount": {
    description: [
      "The mount point must not exist, but its parent must. The folder must exist in the under store, and can be mounted only once. A local folder must have the same path on all masters and workers. Only superusers may mount.",
      "The masters store the options and send them to the workers. Secrets in them are never shown.",
    ],
    examples: [
      ["fs mount", "lists the mounts"],
      ["fs mount --readonly /mnt/logs hdfs://nn:8020/logs", "mounts a folder read-only"],
      ["fs mount --option s3a.accessKeyId=A --option s3a.secretKey=B /s3 s3://bucket/data", ""],
    ],
    seeAlso: ["fs unmount", "fs updateMount", "info report"],
  },
  "fs unmount": {
    description: [
      "Removes the metadata and cached blocks below the mount point; the under store is not changed. The command waits for pending changes to the store. It is refused while a file is only in the cache (write type MUST_CACHE): persist such files first, or delete them with fs rm -R -m. Without -U, it is also refused while only the masters have metadata of a file, such as extended attributes.",
    ],
    examples: [["fs unmount /s3", "the bucket is not changed"]],
    seeAlso: ["fs mount", "fs persist"],
  },
  "fs updateMount": {
    description: [
      "Replaces all options of the mount, so repeat those that should stay. Workers get the new options within a second.",
    ],
    examples: [
      ["fs updateMount --option s3a.accessKeyId=A --option s3a.secretKey=B /s3", "sets new keys"],
      ["fs updateMount --readonly /s3", "makes the mount read-only"],
    ],
    seeAlso: ["fs mount"],
  },
  "fs getCapacityBytes": {
    examples: [["fs getCapacityBytes", "shows the capacity of all live workers"]],
    seeAlso: ["info cache"],
  },
  "fs getUsedBytes": {
    examples: [["fs getUsedBytes", "shows how much of it is used"]],
    seeAlso: ["info cache"],
  },
  "fs mkdir": {
    examples: [["fs mkdir /a/b /c", "creates directories and missing parents"]],
    seeAlso: ["fs rm"],
  },
  "fs touch": {
    examples: [["fs touch /data/_SUCCESS", "creates an empty file"]],
    seeAlso: ["fs copyFromLocal"],
  },
  "fs mv": { examples: [["fs mv /a /b", "renames a path"]], seeAlso: ["fs cp"] },
  "fs rm": {
    description: [
      "Persisted files are also removed from the under store, unless --alluxioOnly is given.",
      WILDCARDS,
    ],
    examples: [
      ["fs rm -R /tmp/job-17", "removes a directory and everything in it"],
      ["fs rm --alluxioOnly '/data/*.csv'", "removes files, but not from the under store"],
    ],
    seeAlso: ["fs free"],
  },
  "fs chmod": {
    examples: [
      ["fs chmod -R u=rwx,g=rx,o= /data", "the same as 750"],
      ["fs chmod u+x /data/run.sh", "lets the owner execute the file"],
    ],
    seeAlso: ["fs chown"],
  },
  "fs chown": {
    examples: [["fs chown -R ann:users /home/ann", "changes owner and group of a tree"]],
    seeAlso: ["fs chgrp"],
  },
  "fs chgrp": { examples: [["fs chgrp users /data", "changes the group"]], seeAlso: ["fs chown"] },
  "fs getfacl": {
    examples: [["fs getfacl /data", "shows the permissions, also those for new files"]],
    seeAlso: ["fs setfacl", "fs ls"],
  },
  "fs setfacl": {
    description: [
      "An entry is user:NAME:rwx, group:NAME:rwx or mask::rwx. The entries user::rwx, group::rwx and other::rwx are the mode. With the prefix default: an entry applies to new files in the directory. Separate entries by commas.",
      "The mask limits the permissions of named users and all groups. Unless it is given, it is computed from their entries; chmod sets it to the group bits.",
      WILDCARDS,
    ],
    examples: [
      ["fs setfacl -m user:ann:r-x,group:ops:rwx /data", "adds these entries and keeps the others"],
      ["fs setfacl -d -m user:ann:r-x /data", "adds an entry that new files get"],
      ["fs setfacl -x user:ann /data", "removes the entry"],
      ["fs setfacl -R -b /data", "removes all entries except the mode, for the whole tree"],
    ],
    seeAlso: ["fs getfacl", "fs chmod"],
  },
  "fs pin": {
    examples: [["fs pin /hot", "keeps at least one cached copy, and never evicts copies"]],
    seeAlso: ["fs unpin", "fs setReplication", "fs free"],
  },
  "fs unpin": { examples: [["fs unpin /hot", "allows eviction again"]], seeAlso: ["fs pin"] },
  "fs setTtl": {
    examples: [["fs setTtl --action delete /tmp/x 1d", "deletes the file after one day"]],
    seeAlso: ["fs unsetTtl"],
  },
  "fs unsetTtl": { examples: [["fs unsetTtl /tmp/x", "removes the TTL"]], seeAlso: ["fs setTtl"] },
  "fs setReplication": {
    description: [
      "Soon after, workers make missing copies and drop extra ones. A file that is not persisted always keeps one copy. A minimum above 0 pins the file, so that its copies are not evicted. For a directory, the numbers apply to the files that are in it now.",
    ],
    examples: [
      ["fs setReplication --min 2 --max 3 /hot/x", "keeps two or three copies of each block"],
      ["fs setReplication --min 0 --max -1 /hot/x", "allows any number of copies, the default"],
    ],
    seeAlso: ["fs pin", "fs location", "fs stat"],
  },
  "fs persist": {
    description: [
      "Files that cannot be persisted do not stop the others; they are listed at the end.",
    ],
    examples: [["fs persist /data/a /data/b", "copies files to the under store, and waits"]],
    seeAlso: ["fs ls"],
  },
  "fs cat": {
    description: [WILDCARDS],
    examples: [["fs cat /logs/today", "prints the file"]],
    seeAlso: ["fs head", "fs tail"],
  },
  "fs head": {
    examples: [["fs head -c 100 /logs/today", "prints the first 100 bytes"]],
    seeAlso: ["fs tail"],
  },
  "fs tail": { examples: [["fs tail -c 100 /logs/today", "prints the end"]], seeAlso: ["fs head"] },
  "fs checksum": { examples: [["fs checksum /data/x", "prints its MD5"]], seeAlso: ["fs stat"] },
  "fs cp": {
    description: [COPIES, WILDCARDS],
    examples: [
      ["fs cp -R /a /b", "copies a directory within the cluster"],
      ["fs cp file:///tmp/x /x", "copies a local file into the cluster"],
    ],
    seeAlso: ["fs copyFromLocal", "fs copyToLocal"],
  },
  "fs copyFromLocal": {
    description: [
      COPIES,
      "Pipes, sockets and devices in a tree are skipped with a message, and so are links that lead back to a directory above them. Local wildcards may be quoted.",
    ],
    examples: [
      ["fs copyFromLocal --thread 16 ./tree /tree", "copies a local tree, 16 files at a time"],
      ["fs copyFromLocal './logs/*.gz' /logs", "copies matching files"],
      ["fs copyFromLocal - /notes", "writes standard input to a file"],
    ],
    seeAlso: ["fs copyToLocal", "fs cp"],
  },
  "fs copyToLocal": {
    description: [
      "A local file is replaced only when the new one is complete, and keeps its permissions; links are followed. Only root keeps another user's file with its owner, and others keep the groups that they are in. With wildcards, the target is a folder, which is created if necessary.",
      WILDCARDS,
    ],
    examples: [
      ["fs copyToLocal /tree ./tree", "copies a tree to the local disk"],
      ["fs copyToLocal /notes -", "prints the file"],
    ],
    seeAlso: ["fs copyFromLocal"],
  },
  "fs free": {
    description: [
      "Workers delete their copies of the file's blocks within about a second. The file stays, and the next read loads it from the under store again. Only persisted files can be freed, since the copies of others are the only ones: if a directory contains such a file, nothing is freed. Pinned files need -f, which also unpins them.",
      WILDCARDS,
    ],
    examples: [
      ["fs free /data/old", "frees all files below a directory"],
      ["fs free -f /hot/x", "frees a pinned file too"],
    ],
    seeAlso: ["cache free", "fs freeWorker", "fs rm", "fs pin"],
  },
  "fs freeWorker": {
    description: [
      "Keeps blocks of pinned files, of files that are not persisted, and blocks that are being read.",
    ],
    examples: [["fs freeWorker worker7", "frees the cache of this worker"]],
    seeAlso: ["fs free"],
  },
  "fs checkConsistency": {
    description: [
      "A persisted file must exist in the under store with the same length, and a persisted directory as a directory. Paths that are not persisted must not exist there.",
      "With -r, metadata of inconsistent paths is removed and loaded from the under store again. Files that are not persisted are not changed.",
    ],
    examples: [
      ["fs checkConsistency /", "checks the whole namespace"],
      ["fs checkConsistency -r -t 4 /data", "checks a directory and repairs it, with 4 threads"],
    ],
    seeAlso: ["fs loadMetadata"],
  },
  "fs load": {
    description: [
      "Workers load all blocks that no worker has from the under store, and the command waits for the end. Incomplete files are skipped. If some files fail, the others are loaded anyway; the command then lists the failures, and its exit code is 255.",
      WILDCARDS,
    ],
    examples: [
      ["fs load /data/2026", "loads everything below a directory"],
      [
        "fs load /data/2026 --submit --bandwidth 50MB",
        "starts a load job without waiting, limited to 50 MB/s for each worker",
      ],
      ["fs load /data/2026 --progress", "shows the progress of the job"],
      ["fs load --local /data/x", "loads a file into the worker of this host"],
    ],
    seeAlso: ["fs free", "fs pin", "fs setReplication"],
  },
  "fs loadMetadata": {
    description: [
      "Loads metadata from the under store, but no data. With -F, known metadata is compared with the store too: changes and removals there are applied. Files that are not persisted stay.",
    ],
    examples: [
      ["fs loadMetadata -R /data", "loads metadata that is not known yet"],
      ["fs loadMetadata -R -F /data", "also applies changes made in the under store"],
    ],
    seeAlso: ["fs ls", "fs checkConsistency"],
  },
  "info report": {
    description: [
      "summary: masters, workers and capacity. capacity: storage of each worker. ufs: mounted under stores. metrics: counters and gauges of the leader. proxy: proxies. raft: the journal of each master, also without a leader.",
      REPORTS,
    ],
    examples: [
      ["info report", "shows the summary"],
      ["info report capacity --live", "shows the capacity of each live worker"],
      ["info report --format json", "prints JSON"],
    ],
    seeAlso: ["info nodes", "quorum info"],
  },
  "fsadmin report": {
    description: [REPORTS],
    examples: [
      ["fsadmin report", "shows the summary"],
      ["fsadmin report capacity -workers w1,w2", "shows the capacity of two workers"],
      ["fsadmin report changes", "lists what under stores refused or have not done yet"],
    ],
    seeAlso: ["info report"],
  },
  "info cache": {
    description: [REPORTS],
    examples: [["info cache --worker w1", "shows the storage of one worker"]],
    seeAlso: ["info report"],
  },
  "info nodes": {
    description: [REPORTS],
    examples: [["info nodes", "lists all workers"]],
    seeAlso: ["info report"],
  },
  "info version": { examples: [["info version", "prints 2.9.4"]] },
  "info master": { examples: [["info master", "shows the leader"]], seeAlso: ["info report"] },
  "info collect": {
    description: [
      "Collects configuration files, logs, reports, metrics and information about the machine in one archive. Secrets (keys, passwords, tokens) are masked in properties, environment, logs and output of commands.",
    ],
    examples: [
      ["info collect all --output-dir /tmp", "collects everything about this host and the cluster"],
      ["collectInfo collectLog /tmp", "collects only logs, in the spelling of 2.9"],
    ],
    seeAlso: ["info doctor", "info report"],
  },
  "fsadmin getBlockInfo": {
    examples: [["fsadmin getBlockInfo 50331648", "shows the locations of the block, and its file"]],
    seeAlso: ["fs stat"],
  },
  "fsadmin backup": {
    examples: [["fsadmin backup", "writes a backup to the root's under store"]],
    seeAlso: ["journal backup"],
  },
  "fsadmin statelock": {
    examples: [["fsadmin statelock", "prints an empty list: there is no state lock"]],
  },
  "fsadmin retryChanges": {
    description: [
      "`fsadmin report changes` lists the changes that an under store has failed to make. This command retries them at once. A delete or rename that the store has refused is not retried: its caller got the error, and its files are still in use.",
    ],
    examples: [
      ["fsadmin retryChanges 17", "retries the change with this number in the report"],
      ["fsadmin retryChanges --all", "retries all changes"],
    ],
    seeAlso: ["fsadmin report", "fsadmin dropChanges"],
  },
  "fsadmin resume": {
    description: [
      "Restored or repaired metadata can have TTLs that were removed since. Those that have ended delete their files at once, so review them first: `fs ls -R --format json /` shows `ttlMs` and `ttlAction`.",
    ],
    examples: [["fsadmin resume", "ends the suspension"]],
    seeAlso: ["fs unsetTtl", "fsadmin doctor"],
  },
  "fsadmin drain": {
    examples: [["fsadmin drain --timeout 5min", "exits with 0 once nothing waits for a store"]],
    seeAlso: ["fs persist", "fsadmin report"],
  },
  "fsadmin dropChanges": {
    description: [
      "A waiting change is attempted once more, and then releases its paths, which stay as they were. A rename that may have reached the store is completed or undone as soon as that responds. A second drop releases it regardless, and can leave files under either name.",
    ],
    examples: [["fsadmin dropChanges 17", "drops the change with this number in the report"]],
    seeAlso: ["fsadmin report", "fsadmin retryChanges"],
  },
  "fsadmin decommissionWorker": {
    exitCodes: [
      ["0", "All workers are idle. Warnings name files that would be lost with their disks."],
      ["1", "A worker is unknown, or the masters refused."],
      ["2", "No master answers."],
      ["3", "Some workers are busy after the wait, or have files that are still to be persisted."],
      ["10", "Some workers no longer answer."],
    ],
    examples: [
      ["fsadmin decommissionWorker -a w1:30000,w2 -w 5m", "waits until they can be stopped"],
      ["fsadmin decommissionWorker -a w1 -d", "also prevents the worker from registering again"],
    ],
    seeAlso: ["fsadmin enableWorker"],
  },
  "fsadmin enableWorker": {
    examples: [["fsadmin enableWorker -a w1", "lets the worker register again"]],
    seeAlso: ["fsadmin decommissionWorker"],
  },
  "metrics clear": {
    examples: [["fsadmin metrics clear", "clears the metrics of the leader and all workers"]],
    seeAlso: ["info report"],
  },
  "conf get": {
    exitCodes: [["1", "The key is unknown."]],
    examples: [
      ["conf get alluxio.user.file.writetype.default", "prints a value"],
      ["conf get --master --source alluxio.master.hostname", "shows the source of a value"],
    ],
  },
  "journal checkpoint": {
    examples: [["fsadmin journal checkpoint", "makes a checkpoint on the leader now"]],
    seeAlso: ["journal backup"],
  },
  "journal backup": {
    examples: [["journal backup --path /backups --local", "writes a backup to the leader's disk"]],
    seeAlso: ["journal checkpoint"],
  },
  "journal read": {
    description: [
      "A shared journal (alluxio.master.journal.type=UFS) is read from its store, starting at its newest checkpoint unless -start is given. Masters may run meanwhile.",
    ],
    examples: [
      ["journal read -start 10 -output-dir /tmp/dump", "writes the entries as text"],
      ["journal read -input-dir s3://bucket/journal", "reads a shared journal"],
    ],
    seeAlso: ["journal verify"],
  },
  "journal verify": {
    description: [
      "damaged: entries that masters need cannot be read. torn: entries that were never acknowledged, and are removed at the next start. spare: damage in data that is no longer needed.",
      "A shared journal is checked on its store, also while masters run: objects, their order, gaps, fences and foreign files; --deep also reads its checkpoints.",
    ],
    exitCodes: [["255", "The journal is damaged or could not be read."]],
    examples: [
      ["journal verify --deep", "checks every byte"],
      ["journal verify -input-dir hdfs://namenode:9000/journal", "checks a shared journal"],
    ],
    seeAlso: ["journal read", "journal repair"],
  },
  "journal repair": {
    description: [
      "Run it also on an undamaged journal that is an old copy. The masters then suspend old TTLs until `fsadmin resume`, and end the writes that were under way.",
      "In a damaged shared journal, the command only notes the loss. It prints the objects to move away, and its exit code is 255.",
    ],
    examples: [["journal repair --accept-loss-after 1000", "gives up all entries after 1000"]],
    seeAlso: ["journal verify"],
  },
  "journal format": {
    examples: [["journal format", "deletes all metadata of this host's master"]],
    seeAlso: ["init format"],
  },
  "quorum info": {
    description: [REPORTS],
    examples: [["fsadmin journal quorum info -domain MASTER", "lists the members"]],
    seeAlso: ["info report"],
  },
  "quorum elect": {
    examples: [["quorum elect --address m2:19200", "makes m2 the leader"]],
    seeAlso: ["quorum info"],
  },
  "quorum remove": {
    examples: [["quorum remove --domain MASTER --address m4:19200", "removes m4 from the quorum"]],
    seeAlso: ["quorum add"],
  },
  "quorum add": {
    examples: [["quorum add --address m4:19200", "waits until m4 is a member"]],
    seeAlso: ["quorum info"],
  },
  "cache free": {
    examples: [
      ["cache free --path /data", "frees the copies of a path"],
      ["cache free --worker worker7", "frees the cache of a worker"],
    ],
    seeAlso: ["fs free", "fs freeWorker"],
  },
  "cache format": {
    examples: [["cache format", "deletes the cache of this host's worker"]],
    seeAlso: ["init format"],
  },
  "init clear-os-cache": {
    description: [
      "Writes pending data to disk, then drops the page cache of this host, for measurements. Needs root.",
    ],
    examples: [["init clear-os-cache", "drops the page cache of this host"]],
  },
  "init clear-metrics": {
    examples: [["init clear-metrics --master", "clears the metrics of the leader"]],
    seeAlso: ["info report"],
  },
  "exec basicIOTest": {
    description: [
      "Writes and reads files with all write and read types, and checks their content and state.",
    ],
    examples: [
      ["exec basicIOTest", "tests all combinations"],
      [
        "runTests --directory /t --operation BASIC --readType CACHE --writeType THROUGH",
        "tests one combination",
      ],
      ["exec basicIOTest --workers w1,w2", "tests two workers"],
    ],
    seeAlso: ["exec ufsTest"],
  },
  "exec ufsTest": {
    description: [
      "Creates, reads, lists, renames and removes files and directories in a temporary folder of the store, and checks the results.",
    ],
    examples: [["exec ufsTest --path /mnt/nfs", "tests a folder before it is mounted"]],
    seeAlso: ["exec ufsIOTest"],
  },
  "exec ufsIOTest": {
    description: [
      "Writes and reads files of the store in several threads, and prints the speed in MB/s as JSON.",
    ],
    examples: [
      ["exec ufsIOTest --path /mnt/nfs --io-size 64MB --threads 4", "uses four files of 64 MB"],
    ],
    seeAlso: ["exec ufsTest"],
  },
  "exec journalCrashTest": {
    description: [
      "Starts a temporary cluster on this machine, with free ports. While threads create, remove and rename files, its leading master is killed with SIGKILL at random times and restarted. At the end, every acknowledged change must exist exactly once.",
    ],
    examples: [
      [
        "exec journalCrashTest --totalTime 20 --creates 2 --deletes 2 --renames 2",
        "runs the test for twenty seconds",
      ],
    ],
    seeAlso: ["journal verify"],
  },
  "exec class": {
    examples: [["exec class alluxio.cli.GetConf", "fails, since Rockpool has no Java classes"]],
  },
  "bench master": {
    examples: [
      ["bench master --seconds 5 --threads 32", "measures creating, looking up and removing files"],
    ],
    seeAlso: ["bench client"],
  },
  "bench worker": {
    examples: [["bench worker --seconds 5 --size 64MB", "measures reading a cached file"]],
    seeAlso: ["bench client"],
  },
  "bench client": {
    examples: [["bench client --size 16MB", "measures writing and reading whole files"]],
    seeAlso: ["bench worker"],
  },
  "bench journal": {
    examples: [["bench journal --seconds 3", "measures how long a change takes to be durable"]],
    seeAlso: ["bench master"],
  },
  "bench wasm": { examples: [["bench wasm", "measures the speed of checksums on this machine"]] },
  "info doctor": {
    examples: [
      ["info doctor", "checks configuration and storage of the whole cluster"],
      ["info doctor storage", "lists failed storage folders of workers"],
    ],
    seeAlso: ["init validate", "info report"],
  },
  "fsadmin doctor": {
    examples: [["fsadmin doctor configuration", "shows differences between the hosts"]],
    seeAlso: ["info doctor"],
  },
  "fsadmin pathConf": {
    examples: [
      [
        "fsadmin pathConf add --property alluxio.user.file.writetype.default=THROUGH /data",
        "sets a default below a path",
      ],
      ["fsadmin pathConf show --all /data/x", "shows all properties that apply to a path"],
      ["fsadmin pathConf list", "lists paths with properties"],
      [
        "fsadmin pathConf remove --keys alluxio.user.file.writetype.default /data",
        "removes the property",
      ],
    ],
    seeAlso: ["conf get"],
  },
  "fsadmin updateConf": {
    examples: [
      ["fsadmin updateConf alluxio.master.worker.timeout=1min", "applies until the next start"],
    ],
    seeAlso: ["conf get"],
  },
  "conf log": {
    examples: [
      ["conf log --name root --target master --level DEBUG", "logs more on the masters"],
      ["logLevel --logName root", "shows the current level"],
    ],
  },
  "process start": {
    examples: [
      ["process start all", "starts the whole cluster from one host"],
      ["process start worker", "starts the worker of this host"],
      [
        "process start masters --journal-backup-file /backups/b.rockpool",
        "starts a new cluster from a backup",
      ],
    ],
    seeAlso: ["process stop", "init format"],
  },
  "process stop": {
    examples: [
      ["process stop all", "stops the whole cluster"],
      ["process stop master", "stops the master of this host; a leader first transfers leadership"],
    ],
    seeAlso: ["process start"],
  },
  "process restart": {
    examples: [
      ["process restart masters --rolling", "applies a new configuration without an outage"],
    ],
    seeAlso: ["process start", "quorum elect"],
  },
  "process monitor": {
    examples: [["process monitor all", "checks every daemon of the cluster"]],
    seeAlso: ["info report"],
  },
  "init format": {
    examples: [["init format", "formats the cluster before its first start; deletes all metadata"]],
    seeAlso: ["process start"],
  },
  "init copyDir": {
    examples: [["init copy-dir conf/alluxio-site.properties", "copies the file to all hosts"]],
    seeAlso: ["info doctor"],
  },
  "init validate": {
    examples: [
      ["init validate --type conf", "checks the site file"],
      ["init validate --type env", "checks ports, folders and hosts"],
    ],
    seeAlso: ["info doctor"],
  },
};
