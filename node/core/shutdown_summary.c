/* shutdown_summary: see shutdown_summary.h. The stored form is a format number, the nonce of the
 * start, whether all collected tombstones were dropped, a string with the partitions' rows, one for
 * each index, and a checksum of all that. An empty string stands for an index that was not known.
 */
#include "core/shutdown_summary.h"

#include "core/collect/collect.h"
#include "core/replica/grave.h"
#include "core/replica/snapshot_only_data.h"
#include "core/replica/tree.h"
#include "core/view/view.h"

#include <stdio.h>

enum {
    SUMMARY_FORMAT = 1,
    /* Bytes per stored row; a larger value would get a file of its own, which could go missing. */
    ROW_BYTES = 30 << 10,
    CHECKSUM_SIZE = sizeof(struct hash128)
};

static const struct {
    void (*save)(const struct core *core, struct buf *out);
    void (*load)(struct core *core, struct slice section);
    void (*recount)(struct core *core, recount_done_fn *on_first_page);
} indexes[RECOUNT_IDS] = {{trees_save, trees_load, trees_rebuild},
                          {graves_save, graves_load, graves_recount},
                          {retained_save, retained_load, retained_recount}};

void summary_scan_partitions(struct core *core, struct resume resume)
{
    disk_scan(core, TOYSTORE_META, slice_str(META_PARTITION), slice_str(META_PARTITION "\xff"),
              2 * (size_t)PARTITIONS_MAX, resume);
}

/* ---- at a stop ---- */

void summary_put(const struct core *core, const struct core_event *partitions, struct batch *batch)
{
    struct buf out = {0}, rows = {0};
    for (size_t i = 0; i < partitions->pair_count; i++) {
        wire_put_BYTES(&rows, partitions->pairs[i].key);
        wire_put_BYTES(&rows, partitions->pairs[i].value);
    }
    wire_put_U32(&out, SUMMARY_FORMAT);
    wire_put_U64(&out, core->nonces[0]);
    wire_put_BOOL(&out, !collect_has_drops(core));
    wire_put_BYTES(&out, buf_slice(&rows));
    buf_free(&rows);
    for (size_t i = 0; i < RECOUNT_IDS; i++) {
        struct buf section = {0};
        indexes[i].save(core, &section);
        wire_put_BYTES(&out, buf_slice(&section));
        buf_free(&section);
    }
    struct hash128 checksum = hash128(buf_slice(&out));
    buf_append(&out, checksum.bytes, CHECKSUM_SIZE);
    for (size_t at = 0; at < out.size; at += ROW_BYTES) {
        char row[sizeof META_SUMMARY + 2 * sizeof at];
        snprintf(row, sizeof row, META_SUMMARY "%08zx", at / ROW_BYTES);
        batch_put(batch, TOYSTORE_META, slice_str(row),
                  slice_of(out.blob->data + at, min_size(ROW_BYTES, out.size - at)));
    }
    buf_free(&out);
}

static void store_on_ended(struct core *core, const struct core_event *event, struct resume resume)
{
    (void)resume;
    if (event->status < 0)
        core_log(core, LOG_WARNING,
                 "cannot store the hash trees: %s; the next start rebuilds them in the background",
                 strerror(-event->status));
    core_stop(core, 0, "stopped");
}

static void store_on_partitions(struct core *core, const struct core_event *event,
                                struct resume resume)
{
    struct batch batch = {0};
    if (event->status < 0 || event->more) {
        store_on_ended(core, event, resume);
        return;
    }
    summary_put(core, event, &batch);
    core->clean_marked = false; /* for this one commit */
    disk_commit(core, &batch, true, resume_to(store_on_ended, 0, 0));
    core->clean_marked = true;
}

void summary_store_and_stop(struct core *core)
{
    summary_scan_partitions(core, resume_to(store_on_partitions, 0, 0));
}

/* ---- at a start ---- */

/* Reads a stored summary's header, and returns true if the previous run wrote it. Every release
 * records a new nonce at each start before any other write, so such a summary misses no write. */
static bool is_current(const struct core *core, struct cursor *cursor)
{
    uint32_t format;
    uint64_t nonce;
    return core->nonce_count > 0 && wire_get_U32(cursor, &format) && format == SUMMARY_FORMAT &&
           wire_get_U64(cursor, &nonce) && nonce == core->nonces[0];
}

bool summary_open(const struct core *core, struct slice stored, struct summary *ret)
{
    struct summary summary;
    *ret = (struct summary){0};
    if (stored.size < CHECKSUM_SIZE)
        return false;
    stored.size -= CHECKSUM_SIZE;
    struct hash128 checksum = hash128(stored);
    struct cursor cursor = cursor_of(stored);
    if (memcmp(checksum.bytes, stored.data + stored.size, CHECKSUM_SIZE) != 0 ||
        !is_current(core, &cursor) || !wire_get_BOOL(&cursor, &summary.has_no_drops) ||
        !wire_get_BYTES(&cursor, &summary.partitions))
        return false;
    for (size_t i = 0; i < RECOUNT_IDS; i++)
        if (!wire_get_BYTES(&cursor, &summary.sections[i]))
            return false;
    *ret = summary;
    return true;
}

void summary_load(struct core *core, const struct summary *summary, recount_done_fn *on_first_page)
{
    struct cursor rows = cursor_of(summary->partitions);
    for (struct slice key, value; wire_get_BYTES(&rows, &key) && wire_get_BYTES(&rows, &value);)
        views_restore(core, key, value);
    if (summary->has_no_drops)
        collect_skip_drops(core);
    for (size_t i = 0; i < RECOUNT_IDS; i++)
        indexes[i].load(core, summary->sections[i]);
    for (size_t i = 0; i < RECOUNT_IDS; i++)
        indexes[i].recount(core, on_first_page);
}
