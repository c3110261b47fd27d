/* messages: the structs of messages.def with an encoder and a decoder each. Decoded structs borrow
 * from the bytes they were decoded from; decoders allocate nothing. */
#ifndef TOYSTORE_WIRE_MESSAGES_H
#define TOYSTORE_WIRE_MESSAGES_H

#include "wire/cursor.h"
#include "wire/messages.def"
#include "wire/types.h"

/* The protocol versions spoken here; which of them holds for the whole cluster is agreed on by its
 * members (core/version/negotiate.h). Tests build nodes of other versions: each above this one has one
 * field more at the end of every message. */
#ifndef PROTOCOL_LOW
#define PROTOCOL_LOW  1
#define PROTOCOL_HIGH 9
#endif
enum {
    PROTOCOL_VERSION_LOW = PROTOCOL_LOW,
    PROTOCOL_VERSION_HIGH = PROTOCOL_HIGH,
    PROTOCOL_TAIL = PROTOCOL_HIGH > 9 ? PROTOCOL_HIGH - 9 : 0
};
/* The version that allows it: PROTOCOL_LINKS and so on. */
enum protocol_allows {
#define ALLOWS(constant, version, what) PROTOCOL_##constant = version,
#include "wire/features_by_version.def"
#undef ALLOWS
};

enum transfer_reason {
    TRANSFER_HINT,
    TRANSFER_REPAIR,
    TRANSFER_MOVE,
    TRANSFER_IMMUTABLE,
    TRANSFER_SETTLE
};

/* scan_item.state */
enum scan_state {
    SCAN_INTACT,  /* of an immutable key: its value or body is here too */
    SCAN_CORRUPT, /* the record cannot be read */
    SCAN_TOMBSTONE,   /* of an immutable key */
    SCAN_BODY_MISSING,
    SCAN_BODY_ABSENT /* the body is on a disk that may return */
};

/* check_request.action */
enum check_action {
    CHECK_START,
    CHECK_POLL,
    CHECK_REFRESH /* read the result of the last check, which has changed */
};

/* lasting_round_request.action */
enum round_action {
    ROUND_JOIN,  /* continue the open round, or else open one */
    ROUND_ANEW,  /* open a new round */
    ROUND_CLOSE, /* its command has reported the result */
};

/* check_finding.kind */
enum check_kind {
    CHECK_LOST,        /* no node has a part of the file */
    CHECK_UNAVAILABLE, /* a part is only on disks that are absent */
    CHECK_DEGRADED,    /* a part has too few copies or shards */
    CHECK_WRONG_LINKS,
    CHECK_UNREACHABLE_FILE,
    CHECK_UNREACHABLE_DIRECTORY,
    CHECK_UNREFERENCED, /* a chunk or extent page; counted, but not listed */
    CHECK_KINDS
};

/* barrier_request.step */
enum barrier_step {
    BARRIER_FLUSH,  /* fsync all bodies and records */
    BARRIER_VERIFY, /* make the keys in the journal durable on enough replicas */
    BARRIER_RELEASE /* the barrier is passed, so the journal may be trimmed */
};

/* durable_reply.results */
enum durable_result {
    DURABLE_UNKNOWN,
    DURABLE_HAS, /* the record and its body are fsynced */
    DURABLE_LACKS,
    DURABLE_TOMBSTONE, /* of an immutable key */
    DURABLE_LACKS_BODY,
    DURABLE_ON_ABSENT_DISK
};

/* seal_request.step */
enum seal_step {
    SEAL_CONFIRM,       /* keep versions for a snapshot at `at_us`, which is still to come */
    SEAL_CANCEL,        /* that snapshot will not be taken */
    SEAL_FENCE_INSTANT, /* accept no more puts that are stamped at or before that time */
    SEAL_FENCE_MINUTE,  /* the same for a full minute or second, which needs no confirmation */
    SEAL_REFRESH        /* read the history settings, which have changed */
};

/* snapshot_request.action */
enum snapshot_action {
    SNAPSHOT_LIST,    /* answers the "moments" report, from settings that were read just now */
    SNAPSHOT_TAKE,    /* answers a snapshot_reply; an empty `name` takes a held snapshot */
    SNAPSHOT_HOLD,    /* keeps the snapshot `time_us` from expiring */
    SNAPSHOT_UNHOLD,  /* ends one such hold */
    SNAPSHOT_ANNOUNCE /* has all storage nodes read the settings; answers a report of them */
};

/* An array of items in packed form. Decoding: read item by item with a cursor over `items`.
 * Encoding: append items to a buf, count them. */
struct wire_list {
    uint32_t count;
    struct slice items;
};

typedef uint32_t wire_U32;
typedef uint64_t wire_U64;
typedef bool wire_BOOL;
typedef node_id wire_NODE;
typedef struct slice wire_BYTES;
typedef struct session wire_SESSION;
typedef struct op_id wire_OPID;
typedef struct op wire_OP;
typedef struct era wire_ERA;
typedef struct node_progress wire_PROGRESS;
typedef struct view wire_VIEW;
typedef struct ballot wire_BALLOT;
typedef struct hash128 wire_HASH;
typedef struct toystore_attributes wire_ATTRIBUTES;
typedef struct wire_list wire_LIST;

#define WIRE_FIELD(type, name) wire_##type name;
#define WIRE_STRUCT(name)                                                                          \
    struct name {                                                                                  \
        FIELDS_##name(WIRE_FIELD)                                                                  \
    };                                                                                             \
    void name##_encode(struct buf *out, const struct name *message);                               \
    /* Reads one from the cursor; false: malformed, the cursor is bad, *ret is not to be used. */  \
    bool name##_read(struct cursor *cursor, struct name *ret);                                     \
    /* The same over all of `bytes`. */                                                            \
    bool name##_decode(struct slice bytes, struct name *ret);
STRUCTS(WIRE_STRUCT)
#undef WIRE_STRUCT
#undef WIRE_FIELD

enum wire_method {
    METHOD_NONE = 0,
#define M(constant, ...) METHOD_##constant,
    METHODS(M)
#undef M
        METHOD_COUNT
};

const char *wire_method_name(enum wire_method method);
enum wire_method wire_method_find(struct slice name); /* METHOD_NONE: no such */

/* Single values, for items of lists and for hand-written decoders. */
#define WIRE_VALUE(type)                                                                           \
    void wire_put_##type(struct buf *out, wire_##type value);                                      \
    bool wire_get_##type(struct cursor *cursor, wire_##type *ret);
WIRE_VALUE(U32)
WIRE_VALUE(U64)
WIRE_VALUE(BOOL)
WIRE_VALUE(NODE)
WIRE_VALUE(BYTES)
WIRE_VALUE(SESSION)
WIRE_VALUE(OPID)
WIRE_VALUE(OP)
WIRE_VALUE(ERA)
WIRE_VALUE(PROGRESS)
WIRE_VALUE(VIEW) WIRE_VALUE(BALLOT) WIRE_VALUE(HASH) WIRE_VALUE(ATTRIBUTES) WIRE_VALUE(LIST)
#undef WIRE_VALUE

#endif
