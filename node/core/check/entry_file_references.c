/* entry_file_references: the directory entries that need a key of a file, as records of a sorter.
 * The first half of a pass finds them in the order of their directories, and the second half needs
 * them in the order of their files. */
#include "core/check/check_priv.h"

/* The record has the file, the views and this, then any copy, the entry's key and the suffix. */
struct reference_header {
    uint8_t role, suffix_size;
    bool is_wanted, has_copy;
};

struct slice op_key(uint8_t bytes[OP_KEY_SIZE], const struct op_id *op)
{
    memcpy(bytes, op->session.bytes, SESSION_SIZE);
    sorter_key_of_u64(bytes + SESSION_SIZE, op->sequence);
    return slice_of(bytes, OP_KEY_SIZE);
}

struct op_id op_of_key(const uint8_t *bytes)
{
    struct op_id op = {.sequence = sorter_key_to_u64(bytes + SESSION_SIZE)};
    memcpy(op.session.bytes, bytes, SESSION_SIZE);
    return op;
}

void reference_add(struct sorter *sorter, struct slice key, const struct reference *reference)
{
    uint8_t file[OP_KEY_SIZE];
    struct reference_header header = {(uint8_t)reference->role, (uint8_t)reference->suffix.size,
                                      reference->is_wanted, reference->copy.sequence != 0};
    assert(reference->suffix.size <= UINT8_MAX);
    SORTER_ADD(sorter, key, op_key(file, &reference->file), BYTES_OF(reference->views),
               BYTES_OF(header),
               slice_of(&reference->copy, header.has_copy ? sizeof reference->copy : 0),
               reference->entry, reference->suffix);
}

struct reference reference_of(struct slice value)
{
    uint8_t file[OP_KEY_SIZE];
    struct reference reference = {0};
    struct reference_header header;
    value = sorter_value_take(value, file, sizeof file);
    value = sorter_value_take(value, &reference.views, sizeof reference.views);
    value = sorter_value_take(value, &header, sizeof header);
    if (header.has_copy)
        value = sorter_value_take(value, &reference.copy, sizeof reference.copy);
    reference.file = op_of_key(file);
    reference.role = header.role;
    reference.is_wanted = header.is_wanted;
    reference.entry = slice_of(value.data, value.size - header.suffix_size);
    reference.suffix = slice_of(value.data + reference.entry.size, header.suffix_size);
    return reference;
}

/* Sorts the references by file, and marks those in the scope of the check. A directory with
 * `is_adrift` counts as in the scope, because it may only have been renamed during the pass. */
void references_sort(struct check *check)
{
    struct directory_table *table = &check->directories.table;
    struct sorter *found = &check->sorters[SORTER_FOUND_REFERENCES];
    struct sorter *sorted = &check->sorters[SORTER_REFERENCES];
    struct directory_node parent;
    struct buf prefix = {0}; /* of `parent`, once that has been read */
    sorter_seal(found);
    for (struct sorter_record record; sorter_next(found, &record);) {
        uint8_t key[OP_KEY_SIZE];
        struct reference reference = reference_of(record.value);
        if (prefix.blob == NULL || !slice_equal(key_parent(reference.entry), buf_slice(&prefix))) {
            bool is_found = directory_find(table, key_parent(reference.entry), &parent);
            assert(is_found || check->scratch.error != 0);
            if (!is_found)
                break;
            directory_prefix(table, &parent, &prefix);
        }
        reference.views &= parent.reached;
        reference.is_wanted = (reference.views & parent.in_scope) ||
                              ((reference.views & VIEW_LIVE) && parent.is_adrift);
        reference_add(sorted, op_key(key, &reference.file), &reference);
    }
    sorter_clear(found);
    sorter_seal(sorted);
    buf_free(&prefix);
}
