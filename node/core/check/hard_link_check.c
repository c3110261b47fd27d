/* hard_link_check: compares the names that a file record lists with the names that refer to the
 * file.
 *
 * Every rename and link puts the record between the put of the new name and the removal of the old
 * one (fs/core/chunks/hard_links.c). A suspect is tied to the record's version, so a pass that has
 * missed a name because of a rename leaves none. */
#include "core/check/check_priv.h"

#include "rules/hidden_bucket_dirs.h"

/* So long the creator of a file may take from the put of its record to that of its name. */
#define NAME_DUE_US (120 * 1000000ULL)

bool version_is_recent(const struct core *core, const struct version *version, uint64_t age_us)
{
    uint64_t now_us = core_cluster_us(core);
    return now_us < version->time_us + age_us && version->time_us < now_us + age_us;
}

/* Returns false if the record is sure of a name that was not found, or lacks one that was. The
 * names in link buckets are compared only by their number. */
static bool names_agree(const struct live_name *found, size_t found_count,
                        const struct file_names *listed)
{
    struct map all = {0}, missing = {0}; /* sets of the hashes of keys */
    uint64_t sure_count = 0;
    bool has_buckets = false, agree = true;
    for (size_t i = 0; i < listed->count; i++) {
        const struct file_name *name = &listed->items[i];
        struct hash128 hash = hash128(name->key);
        has_buckets = has_buckets || file_name_is_bucket(name->key);
        map_put(&all, BYTES_OF(hash), &all);
        if (!name->sure || name->changed)
            continue;
        sure_count += name->links;
        if (!file_name_is_bucket(name->key))
            map_put(&missing, BYTES_OF(hash), &missing);
    }
    for (size_t i = 0; i < found_count; i++) {
        map_remove(&missing, BYTES_OF(found[i].key));
        if (found[i].is_link && !has_buckets)
            agree = agree && map_get(&all, BYTES_OF(found[i].key)) != NULL;
    }
    agree = agree && missing.count == 0 && found_count >= sure_count;
    map_free(&all);
    map_free(&missing);
    return agree;
}

void links_compare(const struct core *core, struct check *check, struct slice key,
                   const struct version *record)
{
    struct suspect suspect = {
        .key = key, .version = record->op, .file = check->file.id, .views = VIEW_LIVE};
    struct arena arena = {0};
    struct file_names listed;
    bool may_be_new = check_may_write(check, &suspect.file.session) &&
                      version_is_recent(core, record, NAME_DUE_US);
    struct slice live_names = buf_slice(&check->file.live_names);
    const struct live_name *found = (const void *)live_names.data;
    suspect.have = live_names.size / sizeof *found;
    if (suspect.have == 0 && check_is_whole(check) && !may_be_new) {
        suspect.kind = CHECK_UNREACHABLE_FILE;
        if (record->attributes.flags & FLAG_VERSIONED)
            suspect.want = check_may_write(check, &suspect.file.session)
                               ? NAMELESS_VERSION_OF_WRITER
                               : NAMELESS_VERSION;
        suspect_note(check, &suspect);
    } else if (suspect.have > 0 && file_names_open(&arena, record->value, &listed) == 0 &&
               !names_agree(found, suspect.have, &listed)) {
        suspect.kind = CHECK_WRONG_LINKS;
        suspect.want = file_names_links(&listed);
        suspect_note(check, &suspect);
    }
    arena_free(&arena);
}
