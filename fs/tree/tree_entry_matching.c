/* Pairs the entries of two trees; see tree_entry_matching.h. */
#include "tree/tree_entry_matching.h"

#include "fs/core/store/keys.h"
#include "tree/fileid_merge_join.h"

/* Returns the entry of `to` with the name of `entry`, in the directory paired with its parent. */
static uint32_t find_same_name(const struct tree *from, uint32_t entry, const struct tree *to,
                               const struct entry_map *partners)
{
    uint32_t directory = entry_map_get(partners, tree_get(from, entry).parent);
    return directory == TREE_NONE ? TREE_NONE
                                  : tree_child(to, directory, tree_name_of(from, entry).text);
}

struct entry_map pair_by_path(const struct tree *from, const struct tree *to)
{
    struct entry_map partners = entry_map_new(from->scratch);
    entry_map_set(&partners, TREE_TOP, TREE_TOP);
    for (uint32_t i = 1; i < from->count; i++)
        entry_map_set(&partners, i, from == to ? i : find_same_name(from, i, to, &partners));
    return partners;
}

/* ---- by FILEID ---- */

/* Pairs `entry` with the object of `candidate`, which may be TREE_NONE. Returns false if that has
 * another FILEID. */
static bool try_candidate(const struct tree *from, uint32_t entry, const struct tree *to,
                          uint32_t candidate, struct entry_map *partners)
{
    if (candidate == TREE_NONE)
        return false;
    struct tree_entry wanted = tree_get(from, entry), found = tree_get(to, candidate);
    if (!op_equal(&wanted.identity.file, &found.identity.file))
        return false;
    if (tree_same_kind(wanted.attr, found.attr))
        entry_map_set(partners, entry, found.primary);
    return true;
}

struct entry_map pair_by_file(const struct tree *from, const struct tree *to)
{
    struct entry_map partners = entry_map_new(from->scratch);
    struct file_join moved;
    bool has_misses = false;
    entry_map_set(&partners, TREE_TOP, TREE_TOP);
    file_join_init(&moved, from->scratch);
    for (uint32_t i = 1; i < from->count && to->count > 1; i++) {
        if (try_candidate(from, i, to, find_same_name(from, i, to, &partners), &partners))
            continue;
        struct vfs_identity identity = tree_get(from, i).identity;
        file_join_want(&moved, &identity.file, i);
        has_misses = true;
    }
    for (uint32_t i = 1; has_misses && i < to->count; i++) {
        struct vfs_identity identity = tree_get(to, i).identity;
        file_join_offer(&moved, &identity.file, i);
    }
    file_join_seal(&moved);
    /* A moved directory is paired before its entries, whose names are therefore tried again. */
    for (struct file_match match; file_join_next(&moved, &match);)
        if (!try_candidate(from, match.entry, to, find_same_name(from, match.entry, to, &partners),
                           &partners))
            try_candidate(from, match.entry, to, match.value, &partners);
    return partners;
}

/* ---- an object and its earlier state ---- */

uint32_t pair_replaced(const struct tree *new, uint32_t entry, const struct tree *old,
                       const struct entry_map *earlier)
{
    uint32_t found = find_same_name(new, entry, old, earlier);
    return found != TREE_NONE &&
                   tree_same_kind(tree_get(new, entry).attr, tree_get(old, found).attr)
               ? found
               : TREE_NONE;
}

struct succession {
    struct entry_map earlier, later; /* maps from new entries to old ones, and the inverse */
};

static void pair_unless_taken(struct succession *succession, uint32_t new, uint32_t old)
{
    if (old == TREE_NONE || entry_map_has(&succession->later, old))
        return;
    entry_map_set(&succession->earlier, new, old);
    entry_map_set(&succession->later, old, new);
}

struct entry_map pair_with_earlier(const struct tree *new, const struct tree *old,
                                   const struct entry_map *excluded)
{
    struct succession succession = {entry_map_new(new->scratch), entry_map_new(new->scratch)};
    struct entry_map same_files = pair_by_file(new, old);
    struct entry_list new_directories = entry_list_new(new->scratch);
    pair_unless_taken(&succession, TREE_TOP, TREE_TOP);
    for (uint32_t i = 1; i < new->count; i++) {
        struct tree_entry entry = tree_get(new, i);
        if (entry.primary != i || (excluded != NULL && entry_map_has(excluded, i)))
            continue;
        pair_unless_taken(&succession, i, entry_map_get(&same_files, i));
        if (S_ISDIR(entry.attr.mode) && !entry_map_has(&succession.earlier, i))
            entry_list_add(&new_directories, i);
    }
    /* A directory that was removed and made again continues, so that its files find a basis. A
     * bucket does not continue as a plain directory, whose copy would keep its versions forever. */
    for (size_t i = 0; i < entry_list_count(&new_directories); i++) {
        uint32_t entry = entry_list_at(&new_directories, i);
        uint32_t replaced = pair_replaced(new, entry, old, &succession.earlier);
        if (replaced != TREE_NONE &&
            (!tree_get(old, replaced).is_bucket || tree_get(new, entry).is_bucket))
            pair_unless_taken(&succession, entry, replaced);
    }
    entry_list_free(&new_directories);
    entry_map_free(&same_files);
    entry_map_free(&succession.later);
    return succession.earlier;
}
