/* segments: chunks and pages out to the store and back in. */
#ifndef TOYSTORE_FS_CHUNKS_SEGMENTS_H
#define TOYSTORE_FS_CHUNKS_SEGMENTS_H

#include "chunks/buckets.h"
#include "chunks/extents.h"
#include "store/fs_priv.h"

/* What this room keeps of a file system. */
struct chunks {
    unsigned sending;
    struct list send_queue;               /* of sends */
    struct fs_memory *memory, own_memory; /* `memory` is its own, or that of the face */
    struct map durable;     /* versions of names and records that a sync has covered (firm.c) */
    uint64_t firm_again_ns; /* until then owners are away: see firm_try */
    struct list firm_holds; /* see firm_hold */
    struct list firm_held;  /* of firms */
    struct list garbage;    /* of reclaim.c: what replaced versions leave, oldest first */
    struct list unnamed;    /* stored segments that were let go of before a record named them */
    struct map settling;    /* burials that others may join, by the key of the file record */
    struct last_bucket last_bucket;
    unsigned names_in_record;     /* NAMES_IN_RECORD, but for tests */
    unsigned burials, reclaiming; /* reclaiming: its requests under way */
    uint64_t timer;
    void (*finished)(void *arg); /* see reclaim_finish */
    void *arg;
};

struct chunks *chunks_new(struct fs_memory *memory); /* NULL: its own */

/* What one file sends: it may be closed before all of that has arrived. */
struct outbox {
    unsigned refs;
    size_t unsent; /* bytes that are in memory only */
    int failed;    /* a chunk could not be stored: the next to ask is told */
};

struct outbox *outbox_new(void);
struct outbox *outbox_ref(struct outbox *outbox);
void outbox_unref(struct outbox *outbox);
void outbox_add(struct fs *fs, struct outbox *outbox, size_t bytes);
/* So many bytes are in no need of memory any more. */
void outbox_sent(struct fs *fs, struct outbox *outbox, size_t bytes);

void segment_key(const struct segment *segment, struct file_key *ret); /* once it has a name */
/* A chunk of `file`, under a new name. */
void segment_send(struct fs *fs, struct outbox *outbox, const struct toystore_op *file,
                  struct segment *segment);
/* One that is stored, or could not be, and has its bytes here: once more. */
void segment_send_again(struct fs *fs, struct outbox *outbox, const struct toystore_op *file,
                        struct segment *segment);
enum { PARTS_A_CHUNK = 4 }; /* were wanted: somebody reads here and there in it */
/* So many bytes of such chunks are kept in memory. */
void segments_keep(struct fs *fs, uint64_t bytes);
/* `done` may come from inside, and may be NULL. */
void segment_fetch(struct fs *fs, struct segment *segment, void (*done)(void *arg, int error),
                   void *arg);
/* Its bytes are in the store, and need not be here. */
void segment_forget(struct segment *segment);
void segment_wait(struct segment *segment, void (*done)(void *arg, int error), void *arg);

#endif
