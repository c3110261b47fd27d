/* summary: see summary.h. The stored form is a format number, the nonce of the start, whether
 * collected tombstones were left to drop, one string for each index, and a checksum of all that. An
 * empty string stands for an index that was not known. */
#include "core/summary.h"

#include "core/collect/collect.h"
#include "core/replica/grave.h"
#include "core/replica/retained.h"
#include "core/replica/tree.h"

#include <stdio.h>

enum {
    SUMMARY_FORMAT = 1,
    ROW_BYTES = 30 << 10, /* a larger value would get a file of its own, which could go missing */
    CHECKSUM_SIZE = sizeof(struct hash128)
};

static const struct {
    void (*save)(const struct core *core, struct buf *out);
    void (*load)(struct core *core, struct slice section);
    void (*recount)(struct core *core, recount_done_fn *on_first_page);
} indexes[RECOUNT_IDS] = {{trees_save, trees_load, trees_rebuild},
                          {graves_save, graves_load, graves_recount},
                          {retained_save, retained_load, retained_recount}};

void summary_put(const struct core *core, struct batch *batch)
{
    struct buf out = {0};
    wire_put_U32(&out, SUMMARY_FORMAT);
    wire_put_U64(&out, core->nonces[0]);
    wire_put_BOOL(&out, collect_has_drops(core));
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

/* Every release records a new nonce at each start, before it writes anything else. A summary with
 * the newest nonce has therefore seen every write. */
static bool open_current(const struct core *core, struct slice stored, struct cursor *ret)
{
    uint32_t format;
    uint64_t nonce;
    if (stored.size < CHECKSUM_SIZE || core->nonce_count == 0)
        return false;
    stored.size -= CHECKSUM_SIZE;
    struct hash128 checksum = hash128(stored);
    *ret = cursor_of(stored);
    return memcmp(checksum.bytes, stored.data + stored.size, CHECKSUM_SIZE) == 0 &&
           wire_get_U32(ret, &format) && format == SUMMARY_FORMAT && wire_get_U64(ret, &nonce) &&
           nonce == core->nonces[0];
}

void summary_load(struct core *core, struct slice stored, recount_done_fn *on_first_page)
{
    struct cursor cursor;
    bool has_drops = true;
    bool is_current = open_current(core, stored, &cursor) && wire_get_BOOL(&cursor, &has_drops);
    if (!has_drops)
        collect_skip_drops(core);
    for (size_t i = 0; i < RECOUNT_IDS; i++) {
        struct slice section;
        if (!is_current || !wire_get_BYTES(&cursor, &section))
            section = slice_str("");
        indexes[i].load(core, section);
    }
    for (size_t i = 0; i < RECOUNT_IDS; i++)
        indexes[i].recount(core, on_first_page);
}
