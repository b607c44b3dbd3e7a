# Sample alerts for Prometheus, which conf/prometheus.yml loads. Every master serves the metrics of
# the cluster; `and on(instance) Master_RoleId == 1` takes those of the leader.
groups:
  - name: rockpool
    rules:
      - alert: RockpoolNoLeader
        expr: absent(Master_RoleId == 1)
        for: 10s
        labels: { severity: critical }
        annotations:
          summary: "No master leads"

      - alert: RockpoolMasterLost
        expr: Rockpool_LostMasters > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} masters are down, or cut off from the leader or the journal"

      - alert: RockpoolMasterLagging
        expr: Rockpool_LaggingMasters > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} masters do not catch up with the shared journal"

      # With ZooKeeper, a master that was stopped on purpose does not count as lost.
      - alert: RockpoolMasterDown
        expr: up{job="rockpool-masters"} == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The master {{ $labels.instance }} cannot be scraped"

      - alert: RockpoolBlocksLost
        expr: (Master_LostBlockCount > 0) and on(instance) Master_RoleId == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} blocks are neither on a live worker nor in an under store"

      - alert: RockpoolWorkerLinkFault
        expr: (Rockpool_WorkerLinkFault == 1) and on(instance) Master_RoleId == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The worker {{ $labels.worker }} sends much slower than the others"

      - alert: RockpoolWorkerStoreFault
        expr: (Rockpool_WorkerStoreFault == 1) and on(instance) Master_RoleId == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The worker {{ $labels.worker }} cannot reach an under store that others can"

      - alert: RockpoolWorkerDiskFault
        expr: (Rockpool_WorkerDiskFault == 1) and on(instance) Master_RoleId == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The worker {{ $labels.worker }} has a full or failed cache disk"

      - alert: RockpoolStoreDown
        expr: (Rockpool_StoreUp == 0) and on(instance) Master_RoleId == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The under store of {{ $labels.mount }} is down"

      - alert: RockpoolStoreErrors
        expr: (rate(Rockpool_StoreErrors[5m]) / rate(Rockpool_StoreCalls[5m]) > 0.05) and on(instance) Master_RoleId == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Requests to the under store of {{ $labels.mount }} fail"

      - alert: RockpoolStoreSlow
        expr: (rate(Rockpool_StoreTimedSeconds[5m]) / rate(Rockpool_StoreTimedRequests[5m]) > 1) and on(instance) Master_RoleId == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The under store of {{ $labels.mount }} takes over a second to answer"

      - alert: RockpoolStoreEventErrors
        expr: rate(Rockpool_StoreEventErrors[5m]) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot handle event notifications, so external changes show late"

      - alert: RockpoolPersistBacklog
        expr: (Rockpool_PersistBacklogAgeSeconds > 600) and on(instance) Master_RoleId == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "A file has been only in the cache for {{ $value | humanizeDuration }}"

      - alert: RockpoolPersistConflict
        expr: increase(Rockpool_PersistConflicts[1h]) > 0
        labels: { severity: warning }
        annotations:
          summary: "A file has lost its name to an external one: `fsadmin report changes` names both"

      - alert: RockpoolLowHitRate
        expr: (rate(Rockpool_BytesSaved[1h]) / (rate(Rockpool_BytesSaved[1h]) + rate(Cluster_BytesReadUfsAll[1h])) < 0.5 and rate(Cluster_BytesReadUfsAll[1h]) > 1e6) and on(instance) Master_RoleId == 1
        for: 1h
        labels: { severity: info }
        annotations:
          summary: "Most bytes are read from under stores: the cache may be too small"

      - alert: RockpoolWorkerLost
        expr: (Cluster_LostWorkers > 0) and on(instance) Master_RoleId == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} workers are lost"

      - alert: RockpoolJournalDiskFull
        expr: Master_JournalFreePercent < 10
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "The journal's disk of {{ $labels.instance }} is nearly full"

      - alert: RockpoolJournalDamaged
        expr: Rockpool_JournalDamaged > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The journal of {{ $labels.instance }} is damaged"
