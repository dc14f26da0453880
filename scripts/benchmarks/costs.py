"""The measured costs from which docs/operating/sizing.md is computed.

CPU times are those of the slower processor in docs/benchmarks.md.
After changing a cost, run `scripts/bench sizing --write`.
"""

# Printed by `scripts/bench growth`: the base cost of a cluster member, without its peers.
# A node that is the only member needs less CPU time, because its Raft timers stop.
IDLE_CPU_PERCENT = 0.85
# Printed by `scripts/bench single`.
IDLE_MEMORY_MB = 66

# Printed by `scripts/bench mounts`, below its table.
# A stream is a mount that a node receives, or a copy that it sends to another node.
STREAM_CPU_PERCENT = 0.0293
# What a mount of 128 kbit/s takes on each node that holds it.
MOUNT_MEMORY_MB = 0.665

# Printed by `scripts/bench growth`, below its tables.
# What a node sends to each other node while no mount is on air.
PEER_KBIT_PER_S = 10.9
PEER_CPU_PERCENT = 0.052
PEER_MEMORY_MB = 0.229
# Bytes between nodes per byte of a copy of 128 kbit/s, with headers and acknowledgements.
COPY_OVERHEAD = 1.17

# Printed by `scripts/bench listeners`: 1.37 CPU seconds per 1,000 listener-minutes, and 2.11 KiB.
# HLS takes 2.3 times the CPU.
LISTENER_CPU_PERCENT = 0.00228
LISTENER_MEMORY_MB = 0.00216
HLS_CPU_FACTOR = 2.3

# Not measured. What admission reserves for headers and retransmissions (node/cluster/placement/src/nodes/bandwidth.rs).
LISTENER_OVERHEAD = 1.1
# A node keeps this much more audio of a mount that has HLS players (docs/reference/limits.md).
HLS_LOG_EXTRA_SECONDS = 26
