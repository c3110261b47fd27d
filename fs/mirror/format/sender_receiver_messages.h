/* The messages between `toystore mirror` and `toystore receive`, and their frames. Pure.
 *
 * Each side first writes its greeting. Then:
 *
 *   sender                        receiver
 *   HELLO    struct hello; a: source.directory; b: overwrite. Older senders leave both 0.
 *            Bit 33 of `b` is `narrows_top`.
 *                                 CAPABLE  only if bit 32 of HELLO's `b` is set, and if the
 *                                          receiver's cluster can store buckets; a: 1 if it
 *                                          knows PATHS and SURPLUS
 *                                 WAIVE    only if HELLO had an `a`: no common cut is needed
 *                                 ACCEPT   a: the epoch << 32 | the mirror; b: its cut, or 0
 *   for each cut:
 *   BEGIN    a: the cut; b: 1 if nothing has changed since the receiver's cut
 *   BUCKETS  after a CAPABLE; bytes: the buckets of the cut and their settings (buckets.h);
 *            a: 1 if PATHS follows, and the receiver is to send SURPLUS
 *   PATHS    bytes: the path of each bucket, with a NUL after each. They are needed because the
 *            entries have other numbers in a plan that keeps lost files.
 *                                 CONFIRM  if nothing has changed there either; the cut is done
 *                                 BASE     a: the shape digest of its cut
 *   LIST     only if its own copy of that cut differs
 *                                 LISTING  bytes: see plan_encode_listing()
 *   PLAN     bytes: see tree_diff_plan.h
 *                                 NEEDS    bytes: pairs of an entry, and the offset to start at
 *   for each of these files, in ascending order of offsets; what is left out is a hole:
 *   DATA     a: offset; bytes
 *   KEEP     a: offset; b: size. The range is the same as in the file's basis.
 *   FILE_END a: the entry; b: the file's origin (vfs/vfs_content_fingerprint.h), or 0
 *   for each bucket with versioning; directly after BUCKETS if the receiver has the plan already:
 *                                 HOLDINGS a: the bucket's entry; bytes: the digests of its slots
 *   KEYS     bytes: some keys of the slots that differ. Repeated, each time followed by:
 *                                 WANTED   bytes: the versions whose data is needed
 *                                          Before WANTED, if it has versions that KEYS lacks,
 *                                          or later ones with the same ID:
 *                                 SURPLUS  bytes: like KEYS, with only those versions
 *   DELETED  bytes: for each of them 1 if it is deleted, and 0 if it is lost and must stay
 *   DATA, FILE_END for each wanted version; b of FILE_END: 1 if the version cannot be read
 *   SLOTS    bytes: a bit for each slot that differs
 *                                 SURPLUS  for keys that were not described; any number of times
 *                                 CONFIRM  a: the cut; b: the changes that locks have refused,
 *                                          without those that an earlier run has reported
 *   BYE
 *
 * Either side may send PING at any time. A message consists of one or more frames:
 *
 *   u8 type, u8 more frames follow, u32 size, u64 a, u64 b, u64 checksum, bytes, u64 checksum
 *
 * Numbers are little-endian. The checksums are seeded with the frame's position in the stream, so
 * that a lost or repeated frame is noticed too. */
#ifndef TOYSTORE_FS_MIRROR_FORMAT_SENDER_RECEIVER_MESSAGES_H
#define TOYSTORE_FS_MIRROR_FORMAT_SENDER_RECEIVER_MESSAGES_H

#include "base/buf.h"
#include "client/overlay/mirror_source_identity.h"
#include "vfs/mirror_snapshot_name.h"

#define GREETING_OF_SENDER   "toystore mirror, stream version 1\n"
#define GREETING_OF_RECEIVER "toystore receive, stream version 1\n"

enum { STREAM_FRAME_BYTES_MAX = 256 * 1024 };

/* The message types of the mirror stream. The values are sent: never renumber. */
enum message_type {
    MESSAGE_PING,
    MESSAGE_HELLO,
    MESSAGE_ACCEPT,
    MESSAGE_BEGIN,
    MESSAGE_BASE,
    MESSAGE_LIST,
    MESSAGE_LISTING,
    MESSAGE_PLAN,
    MESSAGE_NEEDS,
    MESSAGE_DATA,
    MESSAGE_KEEP,
    MESSAGE_FILE_END,
    MESSAGE_CONFIRM,
    MESSAGE_BYE,
    MESSAGE_WAIVE,
    MESSAGE_CAPABLE,
    MESSAGE_BUCKETS,
    MESSAGE_HOLDINGS,
    MESSAGE_KEYS,
    MESSAGE_WANTED,
    MESSAGE_SLOTS,
    MESSAGE_PATHS,
    MESSAGE_SURPLUS,
    MESSAGE_DELETED,
    MESSAGE_TYPES
};

struct message {
    enum message_type type;
    uint64_t a, b;
    struct slice bytes;
};

/* Appends one frame, whose bytes are at most STREAM_FRAME_BYTES_MAX, and advances *position. */
void stream_encode(struct buf *out, uint64_t *position, const struct message *frame, bool more);

struct stream_decoder {
    uint64_t position;
    struct buf bytes;       /* payload of the current message, as received so far */
    enum message_type type; /* type of the incomplete message; MESSAGE_PING if there is none */
};

/* Returns true for message types whose size grows with the tree. They are never whole in memory. */
static inline bool message_is_long(enum message_type type)
{
    return type == MESSAGE_PLAN || type == MESSAGE_LISTING || type == MESSAGE_NEEDS ||
           type == MESSAGE_HOLDINGS;
}

enum stream_verdict { STREAM_MESSAGE, STREAM_PART, STREAM_INCOMPLETE, STREAM_DAMAGED };
/* Takes whole frames from the start of *input until a message other than PING is complete. Its
 * bytes are valid until the next call. A long message comes one frame at a time: each but the last
 * is a STREAM_PART. */
enum stream_verdict stream_decode(struct stream_decoder *decoder, struct slice *input,
                                  struct message *ret);

struct hello {
    uint32_t mirror; /* the mirror's id, from the sender's state file or newly chosen */
    char directory[TOYSTORE_KEY_SIZE_MAX + 1];
    /* The snapshots that the sender has of this directory, in all of its mirrors. */
    struct {
        uint32_t mirror, cut;
        bool confirmed;
        uint32_t epoch;
    } offers[SNAPSHOT_NAMES_MAX];
    size_t offer_count;
    struct source source;
    /* The sender's --overwrite code, which confirms replacing another source's mirror; or 0. */
    uint32_t overwrite;
    bool knows_buckets;
    /* True if the sender restricts the root's permissions to the users that its parent directories
     * admit (send/root_permissions.h). */
    bool narrows_top;
};

/* Encodes a HELLO message into the empty buffer `out`, from which the result borrows. */
struct message hello_encode(const struct hello *hello, struct buf *out);
bool hello_decode(struct message message, struct hello *ret);
/* Returns true if the sender has the snapshot with the id `cut` (0: any) of this mirror. */
bool hello_offers(const struct hello *hello, uint32_t mirror, uint32_t cut);
/* Returns the sender's failover count for this mirror, or 0 if it has no snapshot of the mirror. */
uint32_t hello_epoch(const struct hello *hello, uint32_t mirror);
/* Returns true if the sender may continue `mirror`: either its state file names that mirror, or it
 * has a snapshot of `mirror` and none of the mirror in its state file. */
bool hello_may_continue(const struct hello *hello, uint32_t mirror);

#endif
