/* transfer_queue: bounds the chunks in flight of all file systems of a process, in one direction.
 *
 * The limit follows the link: it is about what the link moves in one second, so a fast link never
 * waits for it, and a request on a slow link meets its deadline. Other transfers wait here, where
 * no deadline runs while the store makes progress. Transfers of up to 32 KiB never wait. Those of
 * up to 256 KiB have a queue of their own, which gets half of the link.
 *
 * A transfer that hangs does not hold up the others for long: the next one starts as a probe. If
 * the store completes no transfer during a whole deadline, the waiting ones fail together. */
#ifndef TOYSTORE_FS_CHUNKS_TRANSFER_QUEUE_H
#define TOYSTORE_FS_CHUNKS_TRANSFER_QUEUE_H

#include "base/list.h"
#include "fs/core/chunks/transfer_window.h"

struct fs;

enum {
    TRANSFER_LIMIT_MIN = 1 << 20,
    /* bytes in flight before the link is measured; also the cap after an idle period */
    TRANSFER_LIMIT_FIRST = 4 << 20,
    TRANSFER_LIMIT_MAX = WINDOW_BYTES_MAX
};

enum transfer_class { TRANSFER_SHORT, TRANSFER_LONG, TRANSFER_CLASSES };

struct transfer_queue {
    size_t limit_bytes;  /* no transfer starts while this much is in flight */
    size_t flying_bytes; /* total size of the transfers in flight */
    struct list flying;  /* the transfers in flight, oldest first */
    struct list waiting[TRANSFER_CLASSES];
    /* for fairness: bytes of small transfers started minus those of large ones, while both kinds
     * were waiting */
    int64_t short_lead_bytes;
    bool is_advancing;

    uint64_t delivered_bytes; /* total size of all transfers that have succeeded */
    struct chunk_latency latency;
    /* duration of the last slow transfer, which took longer than the 1 to 4 s target; or 0 */
    uint64_t last_took_ns;
    uint64_t moved_ns; /* when a transfer last started or ended */
    /* timer that starts another transfer if those in flight hang; 0: none. It belongs to the file
     * system of the oldest one. */
    uint64_t probe_timer;
};

struct transfer_queues {
    struct transfer_queue uploads, downloads;
};

/* One chunk upload or download, embedded in the caller's state. Set the first three fields. */
struct chunk_transfer {
    struct fs *fs;
    size_t size;
    /* Called when the transfer may start. Must send the request, or call chunk_transfer_end().
     * `deadline_ms` is 0 for the usual deadline. */
    void (*start)(struct chunk_transfer *transfer, unsigned deadline_ms);

    /* the queue that counts this transfer; NULL if the transfer is too small to count */
    struct transfer_queue *queue;
    /* link in the queue's waiting or in-flight list; not linked once a much later transfer has
     * completed first */
    struct list link;
    uint64_t since_ns;  /* when the transfer was queued; once it has started, when it was sent */
    size_t ahead_bytes; /* bytes in flight when this transfer started, including its own */
    uint64_t delivered_before_bytes;
};

enum transfer_outcome { TRANSFER_SUCCEEDED, TRANSFER_FAILED };

void transfer_queues_init(struct transfer_queues *queues);
/* Returns true if a further transfer would start at once. */
bool transfer_queue_has_room(const struct transfer_queue *queue);
/* Queues a transfer, and calls its `start` exactly once, perhaps before returning. Its file system
 * is not idle until then. */
void chunk_transfer_begin(struct transfer_queue *queue, struct chunk_transfer *transfer);
/* Reports that a started chunk transfer has ended, and starts queued ones of any file system. */
void chunk_transfer_end(struct chunk_transfer *transfer, enum transfer_outcome outcome);

#endif
