/* Checks and repairs the version store; see check_versions.h.
 *
 * For each bucket, the names of the data files are read first, and then the lists. Both go into a
 * sorter, and are then compared name by name. A list names a data file before it exists and until
 * it is gone, but each difference is read again all the same, because the two reads are no
 * snapshot. */
#include "cli/cmd/check_versions.h"

#include "base/external_sorter.h"
#include "client/walks/object_version_walk.h"
#include "client/walks/blocking_tree_walk.h"
#include "fs/core/store/keys.h"
#include "io/temporary_file.h"
#include "vfs/vfs_hidden_bucket_dirs.h"

#include <stdio.h>
#include <stdlib.h>

/* The findings that this file adds are listed up to this size, and only counted beyond it. */
enum { ADDED_BYTES_MAX = 16 << 20 };

/* The key of a record in the sorter is the name of a data file. The value is this byte, for
 * NAME_IS_LISTED a struct object_version and the object's key, and then the file's place. Each
 * string ends with a NUL. */
enum { NAME_EXISTS, NAME_IS_LISTED };

struct versions_checker {
    struct store_io io;
    enum versions_mode mode;
    struct check_report *report;
    /* Last component of a finding's path -> that finding's element of `next_finding`. */
    struct map findings;
    /* For each finding, the index of the next with the same last path component, or SIZE_MAX. */
    size_t *next_finding;
    size_t added_bytes;
    struct temporary_file file;
    struct scratch scratch;
    struct sorter names; /* sorts the current bucket's data file names and version list entries */
    struct versions_outcome outcome;
    size_t differences; /* mismatches between the current bucket's version lists and data files */
    /* True if data is lost, so a file without a name may be the only copy of something. */
    bool has_loss;
};

static void note_problem(struct versions_checker *checker, const char *path,
                         const struct reply *reply)
{
    if (checker->io.state == STORE_IO_DISCONNECTED) {
        check_report_lost(checker->report, checker->io.remote);
        return;
    }
    if (reply && reply->why)
        report_path(path, reply->why);
    if (checker->report->summary.problem.size == 0)
        checker->report->summary.problem = slice_str("some object versions could not be read");
}

/* Counts a lost or unreachable object version, and lists it in the check report. Frees `path`. */
static void add_finding(struct versions_checker *checker, uint32_t kind, char *path)
{
    struct check_report *report = checker->report;
    checker->added_bytes += sizeof *report->findings + strlen(path);
    if (checker->added_bytes > ADDED_BYTES_MAX) {
        report->summary.truncated = true;
    } else {
        report->findings =
            base_realloc(report->findings, (report->finding_count + 1) * sizeof *report->findings);
        report->findings[report->finding_count++] = (struct check_finding){
            .kind = kind, .path = arena_copy(&report->arena, slice_str(path)), .live = true};
    }
    ++*(kind == CHECK_LOST ? &report->summary.lost : &report->summary.unreachable);
    checker->has_loss = true;
    checker->differences++;
    free(path);
}

static int change_key(struct versions_checker *checker, struct vfs_node *bucket, const char *key,
                      const struct versions_change *change)
{
    struct reply reply = {0};
    versions_change(bucket, key, change, NULL, reply_store, &reply);
    int error = store_io_wait(&checker->io, &reply);
    if (error < 0)
        note_problem(checker, key, &reply);
    reply_clear(&reply);
    return error;
}

/* ---- the data files of a bucket ---- */

static struct slice with_nul(const char *text)
{
    return slice_of(text, strlen(text) + 1);
}

/* Adds the name and the directory of an object version's data file to checker->names. */
static void add_data_name(struct versions_checker *checker, const struct walk_step *step)
{
    uint8_t type = NAME_EXISTS;
    struct slice place = slice_of(step->path, strlen(step->path) - strlen(step->entry->name));
    SORTER_ADD(&checker->names, slice_str(step->entry->name), BYTES_OF(type), place, with_nul(""));
}

static int find_annex(const struct version_walk *walk, struct reply *ret)
{
    vfs_annex(walk->bucket, ANNEX_VERSIONS, VFS_MISSING_FAILS, reply_store, ret);
    int error = store_io_wait(walk->io, ret);
    if (error < 0 && error != -ENOENT)
        note_problem(walk->arg, walk->bucket_name, ret);
    return error;
}

static void read_data_names(struct version_walk *walk)
{
    struct versions_checker *checker = walk->arg;
    struct reply annex = {0};
    struct walk names;
    const struct walk_step *step;
    if (find_annex(walk, &annex) == 0) {
        walk_begin(&names, walk->io, (struct vfs_path){.at = annex.node},
                   (struct walk_options){.detail = VFS_LIST_NAMES});
        while ((step = walk_next(&names)) != NULL)
            if (step->failure != NULL)
                note_problem(checker, walk->bucket_name, step->failure);
            else if (step->event == WALK_FILE)
                add_data_name(checker, step);
        walk_end(&names);
    }
    reply_clear(&annex);
}

/* Returns true if the version list of `key` has `version`, is unreadable, or is being changed. */
static bool may_be_listed(const struct version_walk *walk, const char *key,
                          const struct object_version *version)
{
    struct version_history history;
    struct reply reply = {0};
    versions_read(walk->bucket, key, &history, reply_store, &reply);
    bool is_listed = store_io_wait(walk->io, &reply) < 0 || history.is_untidy ||
                     op_equal(&history.hidden.identity, &version->identity);
    for (size_t i = 0; i < history.count; i++)
        is_listed = is_listed || op_equal(&history.versions[i].identity, &version->identity);
    version_history_free(&history);
    reply_clear(&reply);
    return is_listed;
}

static bool data_exists(const struct version_walk *walk, struct vfs_path path, struct reply *ret)
{
    vfs_stat(walk->io->vfs, path, reply_store, ret);
    int error = store_io_wait(walk->io, ret);
    if (error < 0 && error != -ENOENT)
        note_problem(walk->arg, walk->bucket_name, ret);
    return error == 0;
}

/* Reports a data file that no version list names; a repair adds it to its list instead. */
static void check_unlisted(const struct version_walk *walk, struct vfs_path path, const char *place)
{
    struct versions_checker *checker = walk->arg;
    struct versions_change change = {.action = VERSIONS_RELIST};
    struct reply before = {0};
    struct reply after = {0};
    char *key = data_exists(walk, path, &before)
                    ? versions_describe_data(before.node, &change.version)
                    : NULL;
    change.version.place = place;
    if (key && !may_be_listed(walk, key, &change.version) && data_exists(walk, path, &after)) {
        char *shown = version_walk_path(walk->bucket_name, key, &change.version.id);
        checker->has_loss = true;
        if (checker->mode == VERSIONS_REPAIR &&
            change_key(checker, walk->bucket, key, &change) == 0) {
            report_path(shown, "was missing from its version list, and is back");
            checker->differences++;
            checker->outcome.relisted++;
            free(shown);
        } else {
            add_finding(checker, CHECK_UNREACHABLE_FILE, shown);
        }
    }
    free(key);
    reply_clear(&before);
    reply_clear(&after);
}

static void index_findings(struct versions_checker *checker)
{
    const struct check_report *report = checker->report;
    size_t *next = base_realloc(checker->next_finding, (report->finding_count + 1) * sizeof *next);
    checker->next_finding = next;
    map_free(&checker->findings);
    for (size_t i = 0; i < report->finding_count; i++) {
        struct slice name = key_name(report->findings[i].path);
        const size_t *earlier = map_get(&checker->findings, name);
        next[i] = earlier != NULL ? (size_t)(earlier - next) : SIZE_MAX;
        map_put(&checker->findings, name, &next[i]);
    }
}

/* Removes the nodes' findings about a bucket's object versions, which duplicate the command's own
 * but do not name the version. */
static void drop_slot_findings(struct check_report *report, const char *bucket)
{
    char *path = version_walk_path(bucket, VERSION_SLOT_NAME, NULL);
    size_t kept = 0;
    for (size_t i = 0; i < report->finding_count; i++) {
        const struct check_finding *finding = &report->findings[i];
        if (key_has_prefix(finding->key, VERSION_SLOT_KEY) &&
            slice_equal(finding->path, slice_str(path)))
            --*(finding->kind == CHECK_LOST ? &report->summary.lost : &report->summary.unreachable);
        else
            report->findings[kept++] = *finding;
    }
    report->finding_count = kept;
    free(path);
}

/* Opens an object version whose data file was not found, and reports it if it is really lost. */
static void check_missing(const struct version_walk *walk, struct slice record)
{
    struct version_walk at_key = *walk;
    struct object_version version;
    struct reply reply = {0};
    at_key.key = (const char *)sorter_value_take(record, &version, sizeof version).data;
    version.place = at_key.key + strlen(at_key.key) + 1;
    char *path = version_walk_path(walk->bucket_name, at_key.key, &version.id);
    int error = version_walk_open(&at_key, &version, &reply);
    if (error == -EIO && reply.status == TOYSTORE_NOT_FOUND)
        add_finding(walk->arg, CHECK_LOST, base_string(slice_str(path)));
    else if (error < 0 && error != -ENOENT)
        note_problem(walk->arg, path, &reply);
    vfs_close(reply.file);
    reply_clear(&reply);
    free(path);
}

/* Checks that the data file `name` both exists and is in a version list. `annex` is the hidden
 * directory of the data files, or NULL if some version lists have not been read. */
static void compare_name(const struct version_walk *walk, struct vfs_node *annex, const char *name)
{
    struct versions_checker *checker = walk->arg;
    struct sorter_record record;
    char *place = NULL; /* of the file, until a list names it */
    while (sorter_peek(&checker->names, &record) && slice_equal(record.key, slice_str(name))) {
        uint8_t type;
        struct slice rest = sorter_value_take(record.value, &type, sizeof type);
        if (type == NAME_IS_LISTED && place == NULL && !store_io_failed(walk->io))
            check_missing(walk, rest);
        free(place);
        place = type == NAME_EXISTS ? base_string(rest) : NULL;
        sorter_pop(&checker->names);
    }
    if (place != NULL && annex != NULL && checker->scratch.error == 0) {
        char *text = path_join(place, name);
        check_unlisted(walk, (struct vfs_path){.at = annex, .text = text}, place);
        free(text);
    }
    free(place);
}

static void finish_bucket(struct version_walk *walk)
{
    struct versions_checker *checker = walk->arg;
    struct reply reply = {0};
    bool has_all = walk->directory[0] == '\0' && walk->errors == 0 && find_annex(walk, &reply) == 0;
    sorter_seal(&checker->names);
    for (struct sorter_record record;
         !store_io_failed(walk->io) && sorter_peek(&checker->names, &record);) {
        char *name = base_string(record.key);
        compare_name(walk, has_all ? reply.node : NULL, name);
        free(name);
    }
    sorter_clear(&checker->names);
    reply_clear(&reply);
    if (checker->mode == VERSIONS_REPAIR && !store_io_failed(walk->io)) {
        vfs_annex_prune(walk->bucket, ANNEX_LISTS, reply_store, &reply);
        store_io_wait(walk->io, &reply); /* it fails unless the bucket has no versions */
        reply_clear(&reply);
    }
    if (checker->differences > 0 && checker->scratch.error == 0) {
        drop_slot_findings(checker->report, walk->bucket_name);
        index_findings(checker);
    }
    checker->differences = 0;
}

/* ---- the lists ---- */

static void check_version(const struct version_walk *walk, const struct object_version *version)
{
    struct versions_checker *checker = walk->arg;
    struct check_report *report = checker->report;
    struct op_id identity = op_from_public(version->identity);
    char name[OP_TEXT_SIZE + 1];
    op_text(name, &identity);
    uint8_t type = NAME_IS_LISTED;
    SORTER_ADD(&checker->names, slice_str(name), BYTES_OF(type), BYTES_OF(*version),
               with_nul(walk->key), with_nul(version->place));
    const size_t *first = map_remove(&checker->findings, slice_str(name));
    if (first == NULL)
        return;
    char *path = version_walk_path(walk->bucket_name, walk->key, &version->id);
    struct slice shown = arena_copy(&report->arena, slice_str(path));
    for (size_t i = (size_t)(first - checker->next_finding); i != SIZE_MAX;
         i = checker->next_finding[i])
        report->findings[i].path = shown;
    free(path);
}

static void check_key(struct version_walk *walk, const struct reply *reply)
{
    struct versions_checker *checker = walk->arg;
    const struct version_history *history = &walk->history;
    if (reply->error < 0) {
        char *path = version_walk_path(walk->bucket_name, walk->key, NULL);
        note_problem(checker, path, reply);
        free(path);
        return;
    }
    store_io_note_progress(walk->io);
    const struct object_version *version;
    for (size_t at = 0; (version = version_walk_next_data(walk, &at)) != NULL;)
        check_version(walk, version);
    if (history->is_untidy && checker->mode == VERSIONS_REPAIR)
        change_key(checker, walk->bucket, walk->key,
                   &(struct versions_change){.action = VERSIONS_TIDY});
    else
        checker->outcome.leftovers += history->is_untidy;
}

/* ---- file records without a name ---- */

static void take_nameless(struct versions_checker *checker)
{
    struct check_report *report = checker->report;
    bool frees = checker->mode == VERSIONS_REPAIR && report->summary.problem.size == 0;
    size_t kept = 0;
    for (size_t i = 0; i < report->finding_count; i++) {
        const struct check_finding *finding = &report->findings[i];
        struct reply reply = {0};
        bool is_leftover =
            finding->kind == CHECK_UNREACHABLE_FILE && finding->want != NAMELESS_FILE;
        report->summary.unreachable += is_leftover && checker->has_loss;
        if (!is_leftover || checker->has_loss) {
            report->findings[kept++] = *finding;
            continue;
        }
        if (frees) {
            versions_discard(checker->io.vfs, op_to_public(key_file(finding->key)),
                             finding->want == NAMELESS_VERSION_OF_WRITER, reply_store, &reply);
            if (store_io_wait(&checker->io, &reply) < 0)
                note_problem(checker, "a leftover of an object version", &reply);
        }
        checker->outcome.leftovers += reply.size == 0;
        reply_clear(&reply);
    }
    report->finding_count = kept;
}

static void end_scratch(struct versions_checker *checker)
{
    struct check_report *report = checker->report;
    char why[300];
    if (checker->scratch.error != 0) {
        scratch_explain(&checker->scratch, why, sizeof why);
        strncat(why, ", or set TMPDIR", sizeof why - strlen(why) - 1);
        report->summary.problem = arena_copy(&report->arena, slice_str(why));
    }
    scratch_free(&checker->scratch);
    temporary_file_close(&checker->file);
}

struct versions_outcome check_versions(struct cli *cli, const char *path, enum versions_mode mode,
                                       struct check_report *report)
{
    struct versions_checker checker = {
        .mode = mode, .report = report, .has_loss = report->summary.lost > 0};
    struct version_walk walk = {.io = &checker.io,
                                .on_key = check_key,
                                .before_bucket = read_data_names,
                                .after_bucket = finish_bucket,
                                .arg = &checker};
    struct reply top = {0};
    index_findings(&checker);
    temporary_file_init(&checker.file, NULL);
    scratch_init(&checker.scratch, SCRATCH_BUFFER_SIZE);
    checker.scratch.file = &checker.file.file;
    sorter_init(&checker.names, &checker.scratch);
    if (report->summary.problem.size == 0) {
        store_io_open_durable(&checker.io, cli->client.remote, VFS_QUOTAS_COUNT);
        vfs_stat(checker.io.vfs, (struct vfs_path){.text = path, .flags = VFS_FOLLOW}, reply_store,
                 &top);
        if (store_io_wait(&checker.io, &top) == 0)
            version_walk_run(&walk, top.node);
        if (top.error < 0 || walk.errors > 0 || store_io_failed(&checker.io))
            note_problem(&checker, path, &top);
        reply_clear(&top);
    }
    end_scratch(&checker);
    take_nameless(&checker);
    if (checker.io.vfs)
        store_io_close(&checker.io);
    map_free(&checker.findings);
    free(checker.next_finding);
    return checker.outcome;
}
