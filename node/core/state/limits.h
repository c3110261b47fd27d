/* limits: the named maximum of every queue, pool, message and retry of the core. What a layout
 * and a wire format allow stands with these. */
#ifndef TOYSTORE_CORE_LIMITS_H
#define TOYSTORE_CORE_LIMITS_H

enum {
    GONE_MAX = 4096,                /* members removed by force, for ever */
    CHANGES_MAX = 256,              /* removals that one node keeps until they are done */
    RPC_PENDING_MAX = 65536,        /* requests of this node under way, to all peers together */
    RPC_PEER_QUEUE_MAX = 4096,      /* requests that wait for a connection to one peer */
    RPC_INBOUND_MAX = 65536,        /* requests of others being served */
    CALLS_MAX = 16384,              /* client requests under way */
    KEY_QUEUE_MAX = 4096,           /* operations that wait for one key */
    REPLICA_OPS_MAX = 131072,       /* operations of all keys together */
    SYNCS_MAX = 4096,               /* comparisons of partitions under way */
    SYNC_OPEN_MAX = 8,              /* keys that differ, of one comparison, being dealt with */
    FETCH_TOKENS_MAX = 64,          /* keys in one Fetch */
    HINT_WINDOW = 4,                /* parcels of hints on their way to one owner, of each size */
    HINT_PARCEL_MAX = 128,          /* hints in one */
    HINT_LARGE_PARCEL = 4,          /* of large values */
    HINT_SMALL_SIZE = 8 << 10,      /* bytes of a record that is not large */
    HINT_SCAN_MAX = 1024,           /* hints read from the disk at a time */
    HINT_QUEUE_MAX = 8192,          /* after so many they are put in order and sent */
    TRANSFER_RECORDS_MAX = 256,     /* records in one Transfer */
    TRANSFER_BYTES_MAX = 2 << 20,   /* bytes of them, beyond the first */
    TREE_ITEMS_MAX = 512,           /* digests in one answer */
    TREE_BUCKETS = 64,              /* leaves of a partition's hash tree */
    SYNC_KEYS_MAX = 16384,          /* keys in one request to make them durable */
    SYNC_BYTES_MAX = 2 << 20,       /* bytes of them */
    LEAD_PARTITIONS_MAX = 512,      /* partitions in one Lead */
    LIST_ENTRIES_MAX = 1024,        /* entries in one answer of CoordinateList */
    DAMAGED_MAX = 16384,            /* damaged keys being looked for at others; more come later */
    ROUNDS_MAX = 64,                /* tries of one put, each with a higher ballot */
    NONCES_MAX = 1024,              /* starts that a data directory remembers */
    MATCH_MAX = 256,                /* versions that one put may name */
    SIBLINGS_MAX = 32,              /* sloppy siblings that a client's put may leave on a key */
    BODY_SIZE_MIN = (32 << 10) + 1, /* smaller values of chunks stay in their records */
    DURABLE_KEYS_MAX = 512,         /* keys in one Durable */
    DURABLE_LOADS_MAX = 4,          /* of them that are read at once, so that clients hardly wait */
    KEEPS_KEYS_MAX = 256,           /* keys in one Keeps */

    REPLICA_TIMEOUT_MS = 1000, /* one request to one replica */
    TELL_TIMEOUT_MS = 16000,   /* one that nobody waits for: who is slow has less to do when he is
                                  not asked again */
    SYNC_TIMEOUT_MS = 30000,   /* one that is answered after an fsync, where no caller says less: a
                                  second one would only wait for the next sync of a slow disk */
    HINTS_MANY = 1000,         /* from so many on comparing waits for them */
    HINTS_PAUSE_MS = 1000,     /* without any, those that came were all */
    HINTS_FIRST_MS = 60000,    /* so long it waits for each HINT_QUEUE_MAX of them */
    FETCH_TIMEOUT_MS = 5000,   /* one Fetch: some MiB over a slow line */
    BODY_TIMEOUT_MS = 30000,   /* one Body, which waits behind the clients of a disk */
    PUT_DEADLINE_MS = 5000,
    DURABLE_DEADLINE_MS = 30000, /* a put of a layout or a session: four syncs, one by one */
    GET_DEADLINE_MS = 5000,
    SILENT_MS = 200, /* a peer with an open request and no word ranks last */
    HEDGE_MS_MIN = 10,
    NACK_PAUSE_MS = 5 /* first pause after a NACK; doubles, jittered */
};

#endif
