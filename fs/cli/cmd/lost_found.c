/* Repairs names; see lost_found.h. Each repair begins with a put that is conditional on the version
 * that the check has seen, so it does nothing to a file that has been renamed, linked or removed
 * since. The new name follows from the FILEID, so two repairs at once agree. */
#include "cli/cmd/lost_found.h"

#include "client/files/lookup.h"
#include "fs/core/identity/inline_file_identity.h"
#include "rules/hidden_bucket_dirs.h"
#include "rules/key.h"
#include "fs/core/store/keys.h"
#include "wire/hard_link_list.h"

#include <stdio.h>

struct repair {
    struct cli *cli;
    struct arena arena; /* memory for the repair of one finding */
    enum { HOME_UNKNOWN, HOME_FOUND, HOME_UNUSABLE } home_state;
    struct lookup home; /* the directory lost+found */
    bool has_adopted_file;

    /* The result of the last request. */
    enum toystore_status status;
    struct toystore_op op;
    struct toystore_version version;
};

static void repair_on_result(void *arg, const struct toystore_result *result)
{
    struct repair *repair = arg;
    repair->status = result->status;
    repair->op = result->op;
    if (result->status != TOYSTORE_OK || result->version_count == 0)
        return;
    repair->version = result->versions[0];
    repair->version.value =
        slice_to_public(arena_copy(&repair->arena, slice_public(repair->version.value)));
    repair->version.extra =
        slice_to_public(arena_copy(&repair->arena, slice_public(repair->version.extra)));
}

static bool call(struct repair *repair, struct toystore_request request)
{
    request.strict = 1;
    if (!remote_call(repair->cli->client.remote, &request, repair_on_result, repair))
        repair->status = TOYSTORE_UNAVAILABLE;
    return repair->status == TOYSTORE_OK;
}

static bool get(struct repair *repair, struct slice key)
{
    return call(repair,
                (struct toystore_request){.type = TOYSTORE_GET, .key = slice_to_public(key)});
}

/* Puts `version` over `over`, or where that is none, if the key is absent. */
static bool put(struct repair *repair, struct slice key, const struct toystore_version *version,
                struct toystore_op over)
{
    return call(repair,
                (struct toystore_request){
                    .type = TOYSTORE_PUT,
                    .key = slice_to_public(key),
                    .condition = op_none(&over) ? TOYSTORE_IF_ABSENT : TOYSTORE_IF_MATCH,
                    .match = &over,
                    .match_count = !op_none(&over),
                    .change = version->kind == TOYSTORE_TOMBSTONE ? TOYSTORE_DELETE : TOYSTORE_SET,
                    .kind = version->kind,
                    .attributes = version->attributes,
                    .value = version->value,
                    .extra = version->extra,
                    .exclusive = true,
                    .durable = true});
}

static struct toystore_version private_directory(struct repair *repair, struct toystore_op file)
{
    struct store_face face = remote_face(repair->cli->client.remote);
    int64_t now_ns = face.wall_ns(face.arg);
    return (struct toystore_version){
        .kind = TOYSTORE_DIRECTORY,
        .attributes = {.mode = S_IFDIR | 0700,
                       .flags = TOYSTORE_FLAG_APART,
                       .atime_ns = now_ns,
                       .mtime_ns = now_ns,
                       .ctime_ns = now_ns,
                       .file = op_none(&file) ? face.op_new(face.arg) : file}};
}

/* The directories that protected a file are gone, so only root may enter its new one. */
static bool find_home(struct repair *repair)
{
    if (repair->home_state != HOME_UNKNOWN)
        return repair->home_state == HOME_FOUND;
    repair->home_state = HOME_UNUSABLE;
    struct toystore_version home = private_directory(repair, (struct toystore_op){0});
    put(repair, slice_str(LOST_FOUND), &home, (struct toystore_op){0});
    if (!lookup_run(&repair->cli->client, LOOKUP_DIRECTORY, LOST_FOUND, &repair->home))
        lookup_fail(&repair->cli->client, LOST_FOUND, &repair->home);
    else if (repair->home.attr.st_uid != 0 || (repair->home.attr.st_mode & 077) != 0 ||
             !get(repair, slice_str(LOST_FOUND)) || repair->version.kind != TOYSTORE_DIRECTORY)
        fprintf(stderr, "toystore: " LOST_FOUND ": not a directory that only root can enter; "
                        "rename it, and repeat the command\n");
    else
        repair->home_state = HOME_FOUND;
    return repair->home_state == HOME_FOUND;
}

static struct slice key_in_home(struct repair *repair, const struct op_id *file)
{
    char name[OP_TEXT_SIZE + 1];
    struct buf key = {0};
    op_text(name, file);
    key_join(&key, slice_str(repair->home.prefix), slice_str(name));
    struct slice copy = arena_copy(&repair->arena, buf_slice(&key));
    buf_free(&key);
    return copy;
}

/* Puts the record with all its names in doubt, so that readers verify them, and with `added`. */
static bool relist(struct repair *repair, struct slice key, struct toystore_version *record,
                   struct slice added)
{
    struct file_names names;
    struct buf value = {0};
    repair->status = TOYSTORE_INVALID;
    if (file_names_open(&repair->arena, slice_public(record->value), &names) != 0 ||
        file_names_add(&names, added) != 0)
        return false;
    for (size_t i = 0; i < names.count; i++) {
        names.items[i].sure = false;
        names.items[i].changed = file_name_is_bucket(names.items[i].key);
    }
    file_names_encode(&value, slice_public(record->value), &names);
    record->value = slice_to_public(arena_copy(&repair->arena, buf_slice(&value)));
    record->extra = (struct toystore_bytes){0};
    buf_free(&value);
    bool is_put = put(repair, key, record, record->op);
    record->op = repair->op;
    return is_put;
}

/* The steps of a link (chunks/hard_links.c): list the name, put it, and put the record again. */
static bool adopt_file(struct repair *repair, const struct check_finding *finding,
                       struct slice *ret_key)
{
    struct op_id file = key_file(finding->key);
    if (!get(repair, finding->key))
        return false;
    struct toystore_version record = repair->version;
    struct op_id version = op_from_public(record.op);
    *ret_key = key_in_home(repair, &file);
    repair->status = TOYSTORE_CONFLICT;
    if (!op_id_equal(&version, &finding->version) ||
        !relist(repair, finding->key, &record, *ret_key))
        return false;
    struct blob *extra = moves_with_came(slice_of(NULL, 0), (struct came){0});
    struct toystore_version entry = {.kind = TOYSTORE_REFERENCE,
                                     .attributes = record.attributes,
                                     .extra = slice_to_public(blob_slice(extra))};
    entry.attributes.file = op_to_public(file);
    bool is_put = put(repair, *ret_key, &entry, (struct toystore_op){0});
    blob_unref(&extra);
    return is_put && relist(repair, finding->key, &record, *ret_key);
}

/* A mount that recreates or renames a directory changes its location record too
 * (protocol/directory-rename.md#location-records). `old` is the directory's entry in a cycle, or
 * NULL. */
static bool adopt_directory(struct repair *repair, const struct check_finding *finding,
                            const struct toystore_version *old, struct slice *ret_key)
{
    struct toystore_op id = {0};
    bool has_id = dirs_file(finding->key, &id);
    struct toystore_version entry = private_directory(repair, id);
    struct op_id file = op_from_public(entry.attributes.file);
    if (!has_id) {
        struct buf value = {0};
        dir_place_encode(&value, &(struct dir_place){.prefix = finding->key});
        entry.attributes.flags = TOYSTORE_FLAG_PREFIX;
        entry.value = slice_to_public(arena_copy(&repair->arena, buf_slice(&value)));
        buf_free(&value);
        struct hash128 hash = hash128(finding->key);
        memcpy(file.session.bytes, hash.bytes, SESSION_SIZE);
        file.sequence = 1;
        entry.attributes.file = op_to_public(file);
    }
    if (old != NULL && (old->attributes.flags & (TOYSTORE_FLAG_APART | TOYSTORE_FLAG_PREFIX)))
        entry = *old;
    struct file_key location_key;
    dirs_key(&location_key, &entry.attributes.file);
    *ret_key = key_in_home(repair, &file);
    struct toystore_version location = {.kind = TOYSTORE_INTERNAL,
                                        .value = slice_to_public(*ret_key)};
    struct toystore_op over = op_to_public(finding->version);
    if (!has_id)
        over = get(repair, file_key_slice(&location_key)) ? repair->version.op
                                                          : (struct toystore_op){0};
    return put(repair, file_key_slice(&location_key), &location, over) &&
           put(repair, *ret_key, &entry, (struct toystore_op){0});
}

/* Reads the directory at `key` into repair->version, and returns the prefix of its entries. Returns
 * an empty prefix if the name has no directory now, or is being renamed. */
static struct slice get_directory(struct repair *repair, struct slice key)
{
    const struct toystore_version *entry = &repair->version;
    if (!get(repair, key))
        return slice_of(NULL, 0);
    repair->status = TOYSTORE_CONFLICT; /* unless the caller goes on */
    if (entry->kind != TOYSTORE_DIRECTORY || (entry->attributes.flags & TOYSTORE_FLAG_MOVING))
        return slice_of(NULL, 0);
    struct buf prefix = {0};
    struct op_id file = op_from_public(entry->attributes.file);
    key_entries(&prefix, key, entry->attributes.flags, &file, slice_public(entry->value));
    struct slice copy = arena_copy(&repair->arena, buf_slice(&prefix));
    buf_free(&prefix);
    return copy;
}

static bool delete_name(struct repair *repair, struct slice key, struct toystore_op version)
{
    return put(repair, key, &(struct toystore_version){.kind = TOYSTORE_TOMBSTONE}, version);
}

/* The new name comes first. If the repair is interrupted, the next one finds two names. */
static bool break_cycle(struct repair *repair, const struct check_finding *finding,
                        struct slice *ret_key)
{
    if (!slice_equal(get_directory(repair, finding->entry), finding->key))
        return false;
    struct toystore_version old = repair->version;
    return adopt_directory(repair, finding, &old, ret_key) &&
           delete_name(repair, finding->entry, old.op);
}

bool finding_is_extra_name(const struct check_finding *finding)
{
    return finding->kind == CHECK_WRONG_LINKS && !key_has_prefix(finding->key, KEY_FILES) &&
           !key_has_prefix(finding->key, VERSION_SLOT_KEY);
}

/* The extra name is read first, and a rename changes its old name first. So the deletion fails
 * unless the directory has had both names at once. */
static bool delete_extra_name(struct repair *repair, const struct check_finding *finding)
{
    struct slice prefix = get_directory(repair, finding->entry);
    struct toystore_op extra = repair->version.op, location_op = {0};
    struct file_key location_key;
    if (prefix.size == 0)
        return false;
    dirs_key(&location_key, &repair->version.attributes.file);
    if (get(repair, file_key_slice(&location_key)))
        location_op = repair->version.op;
    else if (repair->status != TOYSTORE_NOT_FOUND)
        return false;
    struct toystore_version location = {.kind = TOYSTORE_INTERNAL,
                                        .value = slice_to_public(finding->key)};
    return slice_equal(get_directory(repair, finding->key), prefix) &&
           put(repair, file_key_slice(&location_key), &location, location_op) &&
           delete_name(repair, finding->entry, extra);
}

static bool correct_links(struct repair *repair, const struct check_finding *finding)
{
    if (!get(repair, finding->key))
        return false;
    struct toystore_version record = repair->version;
    return relist(repair, finding->key, &record, finding->entry);
}

static void print_adoption(const struct check_finding *finding, struct slice key)
{
    bool is_in_cycle = finding->kind == CHECK_UNREACHABLE_DIRECTORY && finding->have != 0;
    fprintf(stderr, "%s, and is now " LOST_FOUND "/%.*s",
            is_in_cycle ? "was below itself" : "had no name", (int)key_name(key).size,
            (const char *)key_name(key).data);
    if (finding->kind == CHECK_UNREACHABLE_FILE && finding->entry.size > 0)
        fprintf(stderr, "; the mount %s wrote it, and then stopped answering",
                quote_name_bytes(finding->entry));
    fputc('\n', stderr);
}

/* Returns true if the store may have changed. */
static bool repair_finding(struct repair *repair, const struct check_finding *finding)
{
    struct slice key = {0};
    bool is_done;
    if (key_has_prefix(finding->key, VERSION_SLOT_KEY))
        return false;
    if (finding_is_extra_name(finding))
        is_done = delete_extra_name(repair, finding);
    else if (finding->kind == CHECK_WRONG_LINKS && finding->entry.size > 0)
        is_done = correct_links(repair, finding);
    else if (finding->kind == CHECK_UNREACHABLE_FILE && finding->key.size > 0 && find_home(repair))
        is_done = adopt_file(repair, finding, &key);
    else if (finding->kind == CHECK_UNREACHABLE_DIRECTORY && finding->have == 0 &&
             find_home(repair))
        is_done = adopt_directory(repair, finding, NULL, &key);
    else if (finding->kind == CHECK_UNREACHABLE_DIRECTORY && finding->entry.size > 0 &&
             find_home(repair))
        is_done = break_cycle(repair, finding, &key);
    else
        return false;
    repair->has_adopted_file |= is_done && finding->kind == CHECK_UNREACHABLE_FILE;
    fprintf(stderr, "toystore: %s: ", quote_name_bytes(finding->path));
    if (is_done && key.size > 0)
        print_adoption(finding, key);
    else if (is_done && finding_is_extra_name(finding))
        fprintf(stderr, "deleted this second name of the directory %s, which keeps its files\n",
                quote_name_bytes(key_name(finding->key)));
    else if (is_done)
        fputs("corrected its link count\n", stderr);
    else if (repair->status == TOYSTORE_CONFLICT || repair->status == TOYSTORE_NOT_FOUND)
        fputs("has changed since it was checked\n", stderr);
    else
        fprintf(stderr, "cannot be repaired: %s\n", toystore_status_meaning(repair->status));
    return true;
}

size_t lost_found_repair(struct cli *cli, const struct check_report *report)
{
    struct repair repair = {.cli = cli};
    size_t count = 0;
    for (size_t i = 0; i < report->finding_count; i++) {
        count += repair_finding(&repair, &report->findings[i]);
        arena_free(&repair.arena);
    }
    if (repair.has_adopted_file)
        fputs("toystore: a file in " LOST_FOUND " may belong to a mount that is paused or cut off, "
              "and then gets its name when that mount returns; delete it only if no such mount "
              "will\n",
              stderr);
    lookup_free(&repair.home);
    return count;
}
