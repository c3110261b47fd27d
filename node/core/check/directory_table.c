/* directory_table: see directory_table.h. A build reads and writes each array in order. */
#include "core/check/directory_table.h"

#include "rules/key.h"

/* The first byte of a fact. */
enum fact_type { FACT_ENTRIES, FACT_NAME, FACT_EARLIER_NAME, FACT_LOCATION };

/* ---- rows ---- */

static bool row_get(struct directory_table *table, const struct scratch_array *array,
                    uint64_t index, void *ret, size_t size)
{
    if (index >= array->size / size)
        return false;
    scratch_read(table->scratch, array, index * size, ret, size);
    return table->scratch->error == 0;
}

bool directory_get(struct directory_table *table, uint64_t index, struct directory_node *ret)
{
    return row_get(table, &table->nodes, index, ret, sizeof *ret);
}

void directory_put(struct directory_table *table, const struct directory_node *node)
{
    scratch_write(table->scratch, &table->nodes, node->index * sizeof *node, node, sizeof *node);
}

struct slice directory_prefix(struct directory_table *table, const struct directory_node *node,
                              struct buf *out)
{
    return scratch_read_buf(table->scratch, &table->keys, node->prefix_at, node->prefix_size, out);
}

bool directory_find(struct directory_table *table, struct slice prefix, struct directory_node *ret)
{
    uint64_t low = 0, high = table->nodes.size / sizeof *ret;
    while (low < high && directory_get(table, low + (high - low) / 2, ret)) {
        int order = slice_compare(directory_prefix(table, ret, &table->probe), prefix);
        if (order == 0)
            return table->scratch->error == 0;
        if (order < 0)
            low = ret->index + 1;
        else
            high = ret->index;
    }
    return false;
}

bool directory_name_at(struct directory_table *table, const struct directory_node *node, uint64_t i,
                       struct edge *ret)
{
    return i < node->names.count && edge_get(table, node->names.first + i, ret);
}

bool directory_child_at(struct directory_table *table, const struct directory_node *node,
                        uint64_t i, uint64_t *ret_edge)
{
    return i < node->children.count &&
           row_get(table, &table->children, node->children.first + i, ret_edge, sizeof *ret_edge);
}

bool directory_version_entry_at(struct directory_table *table, const struct directory_node *node,
                                uint64_t i, struct version_entry *ret)
{
    return i < node->version_entries.count &&
           row_get(table, &table->version_entries, node->version_entries.first + i, ret,
                   sizeof *ret);
}

bool edge_get(struct directory_table *table, uint64_t index, struct edge *ret)
{
    return row_get(table, &table->edges, index, ret, sizeof *ret);
}

void edge_put(struct directory_table *table, const struct edge *edge)
{
    scratch_write(table->scratch, &table->edges, edge->index * sizeof *edge, edge, sizeof *edge);
}

struct slice edge_key(struct directory_table *table, const struct edge *edge, struct buf *out)
{
    return scratch_read_buf(table->scratch, &table->keys, edge->key_at, edge->key_size, out);
}

bool edge_parent(struct directory_table *table, const struct edge *edge, struct directory_node *ret)
{
    struct buf key = {0};
    bool is_found = directory_find(table, key_parent(edge_key(table, edge, &key)), ret);
    assert(is_found || table->scratch->error != 0);
    buf_free(&key);
    return is_found;
}

/* ---- facts ---- */

void directory_fact_entries(struct sorter *facts, struct slice prefix, struct entry_counts counts,
                            struct slice version_entries)
{
    uint8_t type = FACT_ENTRIES;
    SORTER_ADD(facts, prefix, BYTES_OF(type), BYTES_OF(counts), version_entries);
}

static void add_name_fact(struct sorter *facts, uint8_t type, struct slice prefix, struct slice key,
                          view_set views, enum edge_role role)
{
    SORTER_ADD(facts, prefix, BYTES_OF(type), BYTES_OF(views), BYTES_OF(role), key);
}

void directory_fact_name(struct sorter *facts, struct slice prefix, struct slice key,
                         view_set views, enum edge_role role)
{
    add_name_fact(facts, FACT_NAME, prefix, key, views, role);
}

void directory_fact_location(struct sorter *facts, struct slice prefix,
                             struct directory_location location)
{
    uint8_t type = FACT_LOCATION;
    SORTER_ADD(facts, prefix, BYTES_OF(type), BYTES_OF(location));
}

/* ---- building ---- */

void directory_table_free(struct directory_table *table)
{
    struct scratch_array *arrays[] = {&table->nodes, &table->edges, &table->version_entries,
                                      &table->keys, &table->children};
    for (size_t i = 0; i < ARRAY_COUNT(arrays); i++)
        scratch_array_free(table->scratch, arrays[i]);
    buf_free(&table->probe);
}

/* Adds the live directory names of the old table to `facts`. Call it last, so that the build sees a
 * directory's present names first. */
static void add_earlier_names(struct directory_table *table, struct sorter *facts)
{
    struct buf prefix = {0}, key = {0};
    struct directory_node node;
    struct edge edge;
    for (uint64_t index = 0; directory_get(table, index, &node); index++) {
        directory_prefix(table, &node, &prefix);
        if (node.children.count > 0)
            directory_fact_entries(facts, buf_slice(&prefix), (struct entry_counts){0},
                                   slice_of(NULL, 0));
        for (uint64_t i = 0; directory_name_at(table, &node, i, &edge); i++)
            if (edge.views & VIEW_LIVE)
                add_name_fact(facts, FACT_EARLIER_NAME, buf_slice(&prefix),
                              edge_key(table, &edge, &key), VIEW_LIVE, EDGE_CHANGING);
    }
    buf_free(&prefix);
    buf_free(&key);
}

static void take_entries(struct directory_table *table, struct directory_node *node,
                         struct slice fact)
{
    struct entry_counts counts;
    struct slice version_entries = sorter_value_take(fact, &counts, sizeof counts);
    node->counts.live_entries += counts.live_entries;
    node->counts.live_files += counts.live_files;
    node->version_entries.count += version_entries.size / sizeof(struct version_entry);
    scratch_append(table->scratch, &table->version_entries, version_entries.data,
                   version_entries.size);
}

/* Adds the directory name in `fact` as an edge. Returns the set of views that show the name. */
static view_set take_name(struct directory_table *table, struct directory_node *node,
                          struct slice fact, struct sorter *by_parent)
{
    struct edge edge = {.index = node->names.first + node->names.count++,
                        .child = node->index,
                        .key_at = table->keys.size};
    fact = sorter_value_take(fact, &edge.views, sizeof edge.views);
    struct slice key = sorter_value_take(fact, &edge.role, sizeof edge.role);
    edge.key_size = (uint32_t)key.size;
    scratch_append(table->scratch, &table->keys, key.data, key.size);
    scratch_append(table->scratch, &table->edges, &edge, sizeof edge);
    SORTER_ADD(by_parent, key_parent(key), BYTES_OF(edge.index));
    return edge.views;
}

static void add_node(struct directory_table *table, struct slice prefix, struct sorter *facts,
                     struct sorter *by_parent)
{
    struct directory_node node = {.index = table->nodes.size / sizeof node,
                                  .prefix_at = table->keys.size,
                                  .prefix_size = (uint32_t)prefix.size,
                                  .names.first = table->edges.size / sizeof(struct edge),
                                  .version_entries.first =
                                      table->version_entries.size / sizeof(struct version_entry)};
    struct sorter_record record;
    view_set named = 0;
    scratch_append(table->scratch, &table->keys, prefix.data, prefix.size);
    for (; sorter_peek(facts, &record) && slice_equal(record.key, prefix); sorter_pop(facts)) {
        uint8_t type;
        struct slice fact = sorter_value_take(record.value, &type, sizeof type);
        if (type == FACT_ENTRIES)
            take_entries(table, &node, fact);
        else if (type == FACT_LOCATION)
            sorter_value_take(fact, &node.location, sizeof node.location);
        else if (type == FACT_NAME)
            named |= take_name(table, &node, fact, by_parent);
        else if ((named & VIEW_LIVE) == 0)
            take_name(table, &node, fact, by_parent);
    }
    scratch_append(table->scratch, &table->nodes, &node, sizeof node);
}

static void add_children(struct directory_table *table, struct sorter *by_parent)
{
    struct buf prefix = {0};
    struct directory_node node;
    struct sorter_record record;
    for (uint64_t index = 0; directory_get(table, index, &node); index++) {
        directory_prefix(table, &node, &prefix);
        node.children.first = table->children.size / sizeof(uint64_t);
        for (; sorter_peek(by_parent, &record) && slice_equal(record.key, buf_slice(&prefix));
             sorter_pop(by_parent)) {
            scratch_append(table->scratch, &table->children, record.value.data, record.value.size);
            node.children.count++;
        }
        if (node.children.count > 0)
            directory_put(table, &node);
    }
    bool has_orphan = sorter_peek(by_parent, &record);
    assert(!has_orphan);
    buf_free(&prefix);
}

void directory_table_build(struct directory_table *table, struct sorter *facts)
{
    struct buf prefix = {0};
    struct sorter by_parent;
    struct sorter_record record;
    add_earlier_names(table, facts);
    directory_table_free(table);
    sorter_init(&by_parent, table->scratch);
    sorter_seal(facts);
    while (sorter_peek(facts, &record)) {
        prefix.size = 0;
        buf_append(&prefix, record.key.data, record.key.size);
        add_node(table, buf_slice(&prefix), facts, &by_parent);
    }
    sorter_clear(facts);
    sorter_seal(&by_parent);
    add_children(table, &by_parent);
    sorter_clear(&by_parent);
    buf_free(&prefix);
}
