/* cross_delegation_links: keeps the keys of a delegated tree unknown to other members
 * (protocol/delegations.md#rules).
 *
 * A visitor finds a tree through the flagged record. But forwarding pointers, file records and
 * location records also contain keys, and a mount that follows one reads no directory on the way.
 * A rename or hard link across the edge of a tree writes such a record, and so ends the tree. */
#include "core/delegate/directory_delegation_priv.h"
#include "wire/file_pieces.h"

enum { DIRS_SIZE = sizeof KEY_DIRS - 1, PREFIX_SIZE = DIRS_SIZE + OP_TEXT_SIZE };

/* Ends the trees that have a key in `bytes`. Returns true if there are any. */
static bool end_named_trees(struct core *core, struct slice bytes)
{
    bool any = false;
    while (bytes.size >= PREFIX_SIZE) {
        const uint8_t *at = memmem(bytes.data, bytes.size, KEY_DIRS, DIRS_SIZE);
        size_t left = at ? bytes.size - (size_t)(at - bytes.data) : 0;
        if (left < PREFIX_SIZE)
            break;
        struct held_dir *dir = map_get(&core->delegations->dirs, slice_of(at, PREFIX_SIZE));
        if (dir != NULL && dir->tree->state != TREE_ENDING)
            tree_end(core, dir->tree);
        any = any || dir != NULL;
        bytes = slice_of(at + DIRS_SIZE, left - DIRS_SIZE);
    }
    return any;
}

/* Returns the encoded names of the file record that `put` writes; empty if it writes none. */
static struct slice record_names(const struct toystore_request *put)
{
    struct file_pieces pieces;
    bool is_record = key_has_prefix(slice_public(put->key), KEY_FILES) &&
                     put->change == TOYSTORE_SET &&
                     file_pieces_open(slice_public(put->value), &pieces) == 0;
    return is_record ? pieces.names : slice_of(NULL, 0);
}

/* Returns true if all names lie in one tree, so that only its visitors can find their file. */
static bool are_in_one_tree(const struct core *core, struct slice names)
{
    const struct tree *tree = NULL;
    struct slice name;
    while (names.size > 0) {
        if (file_name_take(&names, &name) != 0)
            return false;
        const struct held_dir *dir = map_get(&core->delegations->dirs, key_parent(name));
        if (dir == NULL || (tree != NULL && dir->tree != tree))
            return false;
        tree = dir->tree;
    }
    return true;
}

bool escape_end_trees(struct core *core, const struct toystore_request *put)
{
    struct slice names = record_names(put);
    if (names.size > 0)
        return !are_in_one_tree(core, names) && end_named_trees(core, names);
    bool has_keys = put->kind == TOYSTORE_INTERNAL || put->kind == TOYSTORE_DIRECTORY;
    bool in_value = has_keys && end_named_trees(core, slice_public(put->value));
    return end_named_trees(core, slice_public(put->extra)) || in_value;
}

bool escape_is_private_record(const struct core *core, const struct toystore_request *put)
{
    struct slice names = record_names(put), key;
    if (put->condition == TOYSTORE_ALWAYS || put->match_count > 0 || names.size == 0 ||
        file_name_take(&names, &key) != 0 || names.size > 0 ||
        map_get(&core->delegations->dirs, key_parent(key)) == NULL)
        return false;
    const struct held_name *name = map_get(&core->delegations->names, key);
    return name == NULL || !table_is_exposed(name, put->attributes.file);
}
