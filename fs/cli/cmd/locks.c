/* `toystore locks` lists file locks with the mounts that hold them or wait for them. With
 * --open, it lists the deleted and replaced files whose data is kept because they are open. */
#include "base/stdout_errors.h"
#include "cli/cli.h"
#include "cli/json_file_names.h"
#include "cli/locks/lock_listing_state.h"
#include "cli/render.h"
#include "client/connection/cluster_version.h"
#include "client/files/lookup.h"
#include "client/files/real_path.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>

/* ---- the operand ---- */

struct operand {
    bool is_read;
    struct lookup lookup;
    struct toystore_op file;
    char *directory; /* the operand's path without symbolic links if it is a directory, or NULL */
};

static void operand_on_stat(void *arg, const struct vfs_result *result)
{
    struct operand *operand = arg;
    operand->is_read = true;
    lookup_take_error(&operand->lookup, result);
    if (result->error == 0 && S_ISDIR(result->attr.st_mode))
        operand->directory = vfs_node_path(result->node);
    else if (result->error == 0)
        operand->file = vfs_node_identity(result->node).file;
}

/* Runs the survey for `path`, which may be NULL. Returns the exit status. */
static int run_survey(struct lock_survey *survey, const char *path)
{
    struct operand operand = {.lookup = {.error = -EPIPE, .exit_status = EXIT_NO_QUORUM}};
    if (path != NULL) {
        vfs_stat(survey->io.vfs, (struct vfs_path){.text = path, .flags = VFS_FOLLOW},
                 operand_on_stat, &operand);
        store_io_run(&survey->io, &operand.is_read);
        if (operand.lookup.error < 0)
            return lookup_fail(survey->client, path, &operand.lookup);
        if (operand.directory == NULL)
            survey_format_id(&operand.file, survey->only);
    }
    survey_read_records(survey);
    survey_ask_holders(survey);
    struct locked_file *file = survey_file(survey, slice_str(survey->only));
    if (file != NULL) {
        file->place = PLACE_FOUND;
        file->path = base_string(slice_str(path));
    } else {
        survey_find_paths(survey, operand.directory);
    }
    free(operand.directory);
    return EXIT_DONE;
}

/* ---- the listing ---- */

static const char *holder_word(const struct holder *holder)
{
    if (holder == NULL)
        return "unknown";
    if (holder->state >= HOLDER_ANSWERED)
        return "alive";
    return holder->member->state >= TOYSTORE_DEAD ? "dead" : "unknown";
}

static json_t *number_or_null(bool is_known, uint64_t number)
{
    return is_known ? json_integer((json_int_t)number) : json_pack("n");
}

static void set_name(json_t *object, const char *key, const char *name)
{
    if (name != NULL && name[0] != '\0')
        json_names_set(object, key, slice_str(name));
    else
        json_object_set_new(object, key, json_pack("n"));
}

/* Adds the kind and range of a lock, which are unknown under a delegation. */
static void add_lock(json_t *item, const struct lock_row *row)
{
    static const char *const states[] = {
        [LOCK_HELD] = "held", [LOCK_DELEGATED] = "reserved", [LOCK_WANTED] = "waiting"};
    const struct lock *lock = &row->lock;
    bool is_known = row->what != LOCK_DELEGATED;
    set_name(item, "state", states[row->what]);
    set_name(item, "type", !is_known ? NULL : lock->flock ? "flock" : "fcntl");
    set_name(item, "mode", !is_known ? NULL : lock->exclusive ? "write" : "read");
    json_object_set_new(item, "start", number_or_null(is_known, lock->first));
    json_object_set_new(item, "end",
                        number_or_null(is_known && lock->last < INT64_MAX, lock->last));
}

static void add_mount(json_t *item, const struct holder *holder)
{
    bool has_mount = holder != NULL && holder->answer != NULL && holder->answer->mount.is_known;
    set_name(item, "mount", has_mount ? (const char *)holder->answer->mount.value.data : NULL);
    set_name(item, "holder", holder_word(holder));
}

static void add_member(json_t *item, const struct holder *holder)
{
    set_name(item, "member", holder ? holder->member->name : NULL);
    set_name(item, "id", holder ? holder->member->id : NULL);
    set_name(item, "address", holder ? holder->member->address : NULL);
    add_mount(item, holder);
}

static json_t *describe(const struct locked_file *file, const struct lock_row *row)
{
    json_t *item = json_object();
    set_name(item, "path", file->path);
    json_object_set_new(item, "inode",
                        json_sprintf("%llu", (unsigned long long)ino_of(&file->file)));
    json_object_set_new(item, "unlinked",
                        file->place == PLACE_UNKNOWN ? json_pack("n")
                                                     : json_boolean(file->place == PLACE_UNLINKED));
    add_lock(item, row);
    json_object_set_new(item, "pid", number_or_null(row->lock.pid != 0, row->lock.pid));
    add_member(item, row->holder);
    return item;
}

static json_t *table_line(struct arena *arena, const struct locked_file *file,
                          const struct lock_row *row)
{
    json_t *line = json_object();
    set_name(line, "member", row->holder ? row->holder->member->name : NULL);
    add_mount(line, row->holder);
    json_object_set_new(line, "pid", number_or_null(row->lock.pid != 0, row->lock.pid));
    add_lock(line, row);
    if (row->what != LOCK_DELEGATED && row->lock.last >= INT64_MAX)
        set_name(line, "end", "EOF");
    unsigned long long inode = ino_of(&file->file);
    const char *name = file->path ? file->path : arena_format(arena, "(inode %llu)", inode);
    const char *suffix = file->place == PLACE_UNLINKED ? " (deleted)" : "";
    json_names_set(line, "path", slice_str(arena_format(arena, "%s%s", name, suffix)));
    return line;
}

static int compare_files(const void *left, const void *right)
{
    const struct locked_file *a = left, *b = right;
    int order = path_compare(a->path ? a->path : "", b->path ? b->path : "");
    return order != 0 ? order : strcmp(a->id, b->id);
}

/* Holders come before waiters. */
static int compare_rows(const void *left, const void *right)
{
    const struct lock_row *a = left, *b = right;
    if (a->what != b->what)
        return a->what < b->what ? -1 : 1;
    return (a->lock.first > b->lock.first) - (a->lock.first < b->lock.first);
}

static void note_reservation(struct lock_survey *survey, struct holder *holder)
{
    if (!holder->is_gap_noted)
        survey_note_gap(survey, "%s has not listed its locks on the files that it has reserved: %s",
                        quote_name(holder->member->name), holder->failure);
    holder->is_gap_noted = true;
}

/* Lists the locks for the output, and records in the survey why the list may be incomplete. */
static json_t *list_locks(struct lock_survey *survey, bool as_json)
{
    struct locked_file *files = base_alloc((survey->files.count + 1) * sizeof *files);
    json_t *list = json_array();
    size_t count = 0, without_holder = 0;
    MAP_VALUES (const struct locked_file, file, &survey->files)
        if (file->row_count > 0 && file->place != PLACE_OUTSIDE)
            files[count++] = *file;
    qsort(files, count, sizeof *files, compare_files);
    for (const struct locked_file *file = files; file < files + count; file++) {
        qsort(file->rows, file->row_count, sizeof *file->rows, compare_rows);
        for (const struct lock_row *row = file->rows; row < file->rows + file->row_count; row++) {
            json_array_append_new(list, as_json ? describe(file, row)
                                                : table_line(&survey->arena, file, row));
            if (row->holder == NULL)
                without_holder++;
            else if (row->what == LOCK_DELEGATED)
                note_reservation(survey, row->holder);
        }
    }
    if (without_holder > 0)
        survey_note_gap(survey,
                        "the mount of %zu locks is unknown: it is in a handover, or has ended, "
                        "and they then expire once another mount has waited for them",
                        without_holder);
    free(files);
    return list;
}

/* ---- the listing of open files ---- */

static const char *last_name(const struct kept_file *kept)
{
    return path_last_name(kept->path ? kept->path : kept->key);
}

static json_t *describe_kept(const struct kept_file *kept)
{
    json_t *item = json_object();
    set_name(item, "path", kept->path);
    set_name(item, "name", last_name(kept));
    json_object_set_new(item, "inode",
                        json_sprintf("%llu", (unsigned long long)ino_of(&kept->file)));
    json_object_set_new(item, "unlinked",
                        kept->is_unlinked.is_known ? json_boolean(kept->is_unlinked.value)
                                                   : json_pack("n"));
    json_object_set_new(item, "bytes", json_integer((json_int_t)kept->bytes));
    add_member(item, kept->holder);
    return item;
}

static json_t *kept_line(struct arena *arena, const struct kept_file *kept)
{
    json_t *line = json_object();
    set_name(line, "member", kept->holder ? kept->holder->member->name : NULL);
    add_mount(line, kept->holder);
    json_object_set_new(line, "bytes", json_integer((json_int_t)kept->bytes));
    unsigned long long inode = ino_of(&kept->file);
    const char *name = kept->path             ? kept->path
                       : kept->key[0] != '\0' ? arena_format(arena, ".../%s", last_name(kept))
                                              : arena_format(arena, "(inode %llu)", inode);
    const char *suffix = !kept->is_unlinked.is_known ? ""
                         : kept->is_unlinked.value   ? " (deleted)"
                                                     : " (old version)";
    json_names_set(line, "path", slice_str(arena_format(arena, "%s%s", name, suffix)));
    return line;
}

static int compare_kept(const void *left, const void *right)
{
    const struct kept_file *a = left, *b = right;
    int order = path_compare(a->path ? a->path : a->key, b->path ? b->path : b->key);
    if (order == 0)
        order = strcmp(a->holder ? a->holder->member->name : "",
                       b->holder ? b->holder->member->name : "");
    return order != 0 ? order : compare_u64(ino_of(&a->file), ino_of(&b->file));
}

/* Lists the files at or below `top`. A file whose path is unknown may have been there. */
static json_t *list_kept(struct lock_survey *survey, const char *top, bool as_json)
{
    struct kept_file *files = base_alloc((survey->kept.count + 1) * sizeof *files);
    json_t *list = json_array();
    size_t count = 0, without_holder = 0;
    MAP_VALUES (const struct kept_file, kept, &survey->kept)
        if (kept->path == NULL || path_is_within(kept->path, top))
            files[count++] = *kept;
    qsort(files, count, sizeof *files, compare_kept);
    for (const struct kept_file *kept = files; kept < files + count; kept++) {
        json_array_append_new(list,
                              as_json ? describe_kept(kept) : kept_line(&survey->arena, kept));
        without_holder += kept->holder == NULL;
    }
    if (without_holder > 0)
        survey_note_gap(survey,
                        "the mount of %zu open files is unknown: it is in a handover, or has "
                        "ended, and their data is then freed",
                        without_holder);
    free(files);
    return list;
}

/* ---- the command ---- */

/* Prints and frees `list`, which has the name `key` in JSON. Returns the exit status. */
static int print_list(struct lock_survey *survey, json_t *list, const char *key,
                      const char *if_empty, bool as_json)
{
    bool is_complete = survey->gaps.count == 0;
    if (as_json) {
        json_t *all = json_pack("{sbsosO}", "complete", is_complete, "missing",
                                REPORT_TO_JSON(TEXT_list, &survey->gaps), key, list);
        json_names_print(all, 0);
        json_decref(all);
    } else if (json_array_size(list) > 0) {
        render_value(list);
    } else if (is_complete) {
        client_say("%s", if_empty);
    }
    json_decref(list);
    output_flush();
    FOR_ITEMS (gap, survey->gaps)
        client_say("the list may be incomplete: %s", *gap);
    return is_complete ? EXIT_DONE : EXIT_NO_QUORUM;
}

static int show_locks(struct lock_survey *survey, const char *path, bool as_json)
{
    int status = run_survey(survey, path);
    if (status != EXIT_DONE)
        return status;
    return print_list(survey, list_locks(survey, as_json), "locks", "no locks", as_json);
}

/* Finds the path without symbolic links, which the caller frees. The file need not exist. Returns
 * the exit status. */
static int resolve_deleted(struct lock_survey *survey, const char *path, char **ret)
{
    struct reply reply = {0};
    char *real, *inside = path_join(path, "*"); /* real_path() follows no link at the end */
    int error = real_path(&survey->io, inside, &reply, &real);
    if (error < 0)
        client_complain(path, error == -ENOENT ? "a symbolic link in it is absolute or loops"
                                               : reply.why);
    *ret = error == 0 ? base_string(path_parent(real)) : NULL;
    reply_clear(&reply);
    free(inside);
    free(real);
    return error == 0 ? EXIT_DONE : error == -ENOENT ? EXIT_NO : EXIT_NO_QUORUM;
}

static int show_kept(struct lock_survey *survey, const char *path, bool as_json)
{
    char *top;
    if (!cluster_must_allow(survey->client, PROTOCOL_OPEN_FILES, "locks --open"))
        return survey->client->exit_status;
    int status = resolve_deleted(survey, path != NULL ? path : "", &top);
    if (status != EXIT_DONE)
        return status;
    survey_read_kept(survey);
    survey_ask_keepers(survey);
    survey_find_kept_paths(survey, top);
    json_t *list = list_kept(survey, top, as_json);
    free(top);
    return print_list(survey, list, "files", "no open file keeps deleted data", as_json);
}

int run_locks(struct cli *cli)
{
    struct store_client *client = &cli->client;
    if (!client_is_ready(client))
        return client->exit_status;
    remote_be_strict(client->remote);
    struct lock_survey survey = {.client = client,
                                 .io = {.remote = client->remote, .vfs = lookup_vfs_open(client)}};
    const char *path = cli->argc > 1 ? cli->argv[1] : NULL;
    int status =
        cli->open ? show_kept(&survey, path, cli->json) : show_locks(&survey, path, cli->json);
    store_io_close(&survey.io);
    survey_free(&survey);
    return status;
}
