/* check_listing: once a node has built its listing index, that has exactly the rows that the
 * records on its disk give. */
#include "core/replica/listing_index.h"
#include "sim/sim.h"
#include "wire/record.h"

struct comparison {
    struct sim *sim;
    const struct sim_node *node;
    struct slice key;
    size_t rows;
};

static void expect_row(void *arg, struct slice row, struct buf *value)
{
    struct comparison *comparison = arg;
    const struct blob *stored = disk_get(&comparison->node->disk, TOYSTORE_LISTING, row);
    if (stored == NULL || !slice_equal(blob_slice(stored), buf_slice(value)))
        sim_fail(comparison->sim, "node %u: a row of the listing index for %.*s is %s",
                 comparison->node->index, (int)comparison->key.size,
                 (const char *)comparison->key.data, stored == NULL ? "missing" : "outdated");
    comparison->rows++;
}

/* Returns false if the record is corrupt, so that its rows are not known. */
static bool expect_rows(struct comparison *comparison, const struct disk_pair *pair)
{
    const struct listing_state nothing = listing_state_of(NULL);
    struct arena arena = {0};
    struct entry entry;
    struct record record = {0};
    struct listing listing;
    comparison->key = blob_slice(pair->key);
    if (!listing_wanted(comparison->key))
        return true;
    bool is_whole = entry_decode(blob_slice(pair->value), &entry) == 0 &&
                    record_decode(&arena, entry.record, &record) == 0;
    if (is_whole && entry.record.size > 0) {
        listing_of(&record, &listing);
        listing_write_rows(comparison->key, &nothing, &listing, expect_row, comparison);
    }
    arena_free(&arena);
    return is_whole;
}

static void check_node(struct sim *sim, const struct sim_node *node)
{
    const struct disk_space *records = &node->disk.spaces[TOYSTORE_RECORDS];
    struct comparison comparison = {.sim = sim, .node = node};
    bool is_whole = true;
    for (size_t i = 0; i < records->count; i++)
        is_whole = expect_rows(&comparison, &records->pairs[i]) && is_whole;
    if (is_whole && comparison.rows != node->disk.spaces[TOYSTORE_LISTING].count)
        sim_fail(sim, "node %u: the listing index has %zu rows, and its records give %zu",
                 node->index, node->disk.spaces[TOYSTORE_LISTING].count, comparison.rows);
}

void check_listing_indexes(struct sim *sim)
{
    for (unsigned i = 0; i < sim->node_count; i++)
        if (sim->nodes[i].state == NODE_UP && sim->nodes[i].storing &&
            listing_is_built(sim->nodes[i].core))
            check_node(sim, &sim->nodes[i]);
}
