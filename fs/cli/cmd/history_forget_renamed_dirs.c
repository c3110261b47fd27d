/* Finds versions of a file under other paths of its directory; see history_forget_renamed_dirs.h.
 */
#include "cli/cmd/history_forget_renamed_dirs.h"

#include "client/files/file_version.h"
#include "client/files/lookup.h"
#include "rules/snapshot_settings.h"
#include "rules/key.h"
#include "tree/paths.h"

/* The functions that take a search return false if a read fails, after printing the cause. */
struct search {
    struct store_client *client;
    struct map keys; /* the stored keys that the path has had */
    struct map kept; /* ids of the files that are meant to stay, such as the current one */
};

/* Sets `ret_id` to the id of the file at `key`, or to "" if there is no file. */
static bool read_file_id(struct search *search, const char *key, uint64_t time_us,
                         char ret_id[OP_TEXT_SIZE + 1])
{
    struct file_version version;
    bool known = file_entry_at(search->client, key, time_us, &version);
    struct op_id file = op_from_public(version.attributes.file);
    ret_id[0] = '\0';
    if (known && version.state == VERSION_PRESENT && version.kind != TOYSTORE_DIRECTORY)
        op_text(ret_id, &file);
    return known;
}

static bool note_kept(struct search *search, const char *key, uint64_t time_us)
{
    char id[OP_TEXT_SIZE + 1];
    bool known = read_file_id(search, key, time_us, id);
    if (id[0] != '\0')
        map_put(&search->kept, slice_str(id), search);
    return known;
}

/* Notes the key of `path` in a snapshot, and any file that the erasure has left at that path. */
static bool note_path(struct search *search, const char *path, uint64_t time_us)
{
    struct lookup lookup;
    bool known = file_key_at(search->client, path, time_us, &lookup);
    if (lookup.error == 0) {
        map_put(&search->keys, slice_str(lookup.key), search);
        known = note_kept(search, lookup.key, time_us);
    }
    lookup_free(&lookup);
    return known;
}

static bool search_snapshot(struct search *search, char *const *keys, uint64_t time_us,
                            struct moved_versions *moved)
{
    for (; *keys != NULL; keys++) {
        char id[OP_TEXT_SIZE + 1];
        if (!read_file_id(search, *keys, time_us, id))
            return false;
        if (id[0] != '\0' && map_get(&search->kept, slice_str(id)) == NULL) {
            moved->newest_us = max_u64(moved->newest_us, time_us);
            break;
        }
    }
    return true;
}

struct moved_versions moved_versions_find(struct store_client *client, const char *path,
                                          const uint64_t *times_us, size_t time_count)
{
    struct search search = {.client = client};
    struct moved_versions moved = {0};
    bool known = note_path(&search, path, 0);
    for (size_t i = 0; known && i < time_count; i++)
        known = note_path(&search, path, times_us[i]);
    char **keys = paths_sorted(&search.keys);
    for (char **key = keys; known && *key != NULL; key++)
        known = note_kept(&search, *key, 0);
    for (size_t i = 0; known && i < time_count; i++)
        known = search_snapshot(&search, keys, times_us[i], &moved);
    moved.is_unknown = !known;
    paths_free(keys);
    map_free(&search.keys);
    map_free(&search.kept);
    return moved;
}

void moved_versions_report(const struct moved_versions *moved, const char *path)
{
    if (moved->newest_us != 0) {
        char time[SNAPSHOT_TEXT_SIZE];
        history_time_text(HISTORY_MINUTE_US, moved->newest_us, time);
        client_say("%s: an old version may remain in the snapshot of %s, in which its directory "
                   "has another path, as after a rename or during toystore cp -r or rm -r",
                   quote_name(path), time);
        client_say(
            "find that path with toystore diff %s or ls --at, and forget the file there too. "
            "A tree that was being copied or removed has no path: let the snapshot expire, "
            "or release it by the name that toystore history shows. Repeat this command "
            "until this warning is gone",
            time);
    }
    if (moved->is_unknown)
        client_complain(path,
                        "cannot check all snapshots for other paths of its directory, because a "
                        "read failed; see toystore status, and repeat this command");
}
