"""The measured costs from which docs/operating/sizing.md is computed.

After changing one, run `scripts/bench sizing --write`.
"""

# The base cost of a cluster member. `scripts/bench growth` measures the cost per peer above this base.
# A node that is the only member needs less CPU time, because its Raft timers stop.
IDLE_CPU_PERCENT = 1.2
IDLE_MEMORY_MB = 34

# Printed by `scripts/bench mounts`, below its table.
# A stream is a mount that a node receives, or a copy that it sends to another node.
STREAM_CPU_PERCENT = 0.0410
# What a mount of 128 kbit/s takes on each node that holds it.
MOUNT_MEMORY_MB = 0.57

# Printed by `scripts/bench growth`, below its tables.
# What a node sends to each other node while no mount is on air.
PEER_KBIT_PER_S = 7.8
PEER_CPU_PERCENT = 0.046
PEER_MEMORY_MB = 0.17
# Bytes between nodes per byte of a copy of 128 kbit/s, with headers and acknowledgements.
COPY_OVERHEAD = 1.2

# Printed by `scripts/bench listeners`: 1.37 CPU seconds per 1,000 listener-minutes, and 1.22 KiB.
# HLS takes 2.1 times the CPU.
LISTENER_CPU_PERCENT = 0.00228
LISTENER_MEMORY_MB = 0.00125
HLS_CPU_FACTOR = 2.1

# Not measured. What admission reserves for headers and retransmissions (node/cluster/placement/src/bandwidth.rs).
LISTENER_OVERHEAD = 1.1
# A node keeps this much more audio of a mount that has HLS players (docs/operating/sizing.md).
HLS_LOG_EXTRA_SECONDS = 26
