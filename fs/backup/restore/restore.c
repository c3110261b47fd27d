/* toystore restore: finds the archives and the target directory, and extracts one archive after
 * the other, if they form a chain (incremental_chain.h). It stops at the first archive that cannot
 * be restored completely; with --accept-loss, only at one that cannot be read. */
#include "backup/restore/restore.h"

#include "base/name_quoting.h"
#include "backup/restore/bucket_acl_and_policy.h"
#include "backup/restore/bucket_restore.h"
#include "backup/restore/incremental_chain_position.h"
#include "backup/restore/source_parent_permissions.h"
#include "backup/restore/implied_directories.h"
#include "backup/restore/directory_rename_check.h"
#include "backup/restore/path_selection.h"
#include "client/spill_file.h"

#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>

struct chain {
    char **files; /* the archives' file names; ends with NULL */
    size_t count;
    struct chain_position position;
    unsigned accepted_failures; /* failures in earlier archives, tolerated by --accept-loss */
};

static int is_archive(const struct dirent *entry)
{
    size_t size = strlen(entry->d_name);
    return size > 4 && strcmp(entry->d_name + size - 4, ".tar") == 0;
}

static bool find_archives(const struct restore_request *request, struct chain *ret)
{
    struct stat st;
    const char *source = request->source;
    bool exists = strcmp(source, "-") != 0 && stat(source, &st) == 0;
    if (request->only &&
        (exists ? !S_ISDIR(st.st_mode) && !S_ISREG(st.st_mode) : source[0] == '-' && !source[1])) {
        report_path(source, "--only reads an archive twice, so it needs a file and not a pipe");
        return false;
    }
    if (!exists || !S_ISDIR(st.st_mode)) {
        *ret = (struct chain){.files = base_alloc(2 * sizeof *ret->files), .count = 1};
        ret->files[0] = base_string(slice_str(source));
        return true;
    }
    struct dirent **entries = NULL;
    int count = scandir(source, &entries, is_archive, alphasort);
    if (count <= 0) {
        report_path(source, count < 0 ? strerror(errno) : "has no .tar files in it");
        free(entries);
        return false;
    }
    *ret = (struct chain){.files = base_alloc(((size_t)count + 1) * sizeof *ret->files),
                          .count = (size_t)count,
                          .position.is_directory = true};
    for (int i = 0; i < count; i++) {
        ret->files[i] = path_join(source, entries[i]->d_name);
        free(entries[i]);
    }
    free(entries);
    return true;
}

/* Reads the first names of a directory into `reply`, and returns 0 or a negative errno. The
 * directory is empty if reply->count is 0. */
static int list_first(struct store_io *io, const char *directory, struct reply *reply)
{
    int error;
    uint64_t after = 0;
    do {
        reply_clear(reply);
        vfs_list(io->vfs, (struct vfs_path){.text = directory}, after, VFS_LIST_NAMES, reply_store,
                 reply);
        error = store_io_wait(io, reply);
        after = reply->next;
    } while (error == 0 && reply->count == 0 && after != 0);
    return error;
}

/* Decides whether the existing target directory keeps its attributes (extraction->keeps_top), or
 * takes those of the member "./", as in tar. It keeps them with --only, which changes no directory
 * that encloses its path. So does the root of a store that is not empty: it must not take the owner
 * and mode of, say, a restored home directory. Returns 0 or a negative errno. */
static int decide_on_top(struct extraction *extraction, const struct restore_request *request,
                         struct reply *reply)
{
    extraction->keeps_top = request->only != NULL;
    if (extraction->keeps_top || *request->directory)
        return 0;
    int error = list_first(extraction->io, "", reply);
    extraction->keeps_top = reply->count > 0;
    return error;
}

static int open_target(struct extraction *extraction, const struct restore_request *request)
{
    struct reply reply = {0};
    int error = implied_open_top(extraction, &reply);
    if (error == 0 && !S_ISDIR(reply.attr.st_mode))
        error = -ENOTDIR;
    if (error == 0) {
        extraction->top = vfs_node_ref(reply.node);
        placement_note(extraction, extraction->top);
    }
    if (error == 0 && !implied_is_top(extraction))
        error = decide_on_top(extraction, request, &reply);
    if (error < 0)
        report_path(request->directory, reply.why ? reply.why : strerror(-error));
    reply_clear(&reply);
    return client_exit_of_errno(error);
}

/* ---- checks before the first change ---- */

static int refuse_gap(const struct restore_request *request)
{
    if (request->accepts_loss)
        return EXIT_DONE;
    fputs("toystore: not restored: files could be missing, outdated or left over. Supply the whole "
          "chain, or give --accept-loss to restore these archives as they are\n",
          stderr);
    return EXIT_NO;
}

static int require_settings(const struct restore_request *request, const struct label *label,
                            const char *file)
{
    if (!request->settings || label->has_settings)
        return EXIT_DONE;
    report_path(file, "has no quotas or classes, so --settings cannot be carried out; it is "
                      "incomplete, or from an older version or another program");
    return EXIT_NO;
}

/* If `label` is of an incremental backup, reads which archive was last restored into the target.
 * Returns an exit status. */
static int read_record(struct store_io *io, const struct restore_request *request,
                       struct chain *chain, const struct label *label)
{
    if (label->link.chain == 0 || request->only ||
        chain_link_follows(&label->link, FOLLOWS_NOTHING))
        return EXIT_DONE;
    int status = chain_record_read(io, request->directory, &chain->position.record);
    return request->accepts_loss ? EXIT_DONE : status;
}

/* Sets chain->position.target_has_files if the archive `label` follows one of an old release, whose
 * restore leaves no other trace. Skipped with --only, which needs all archives anyway. */
static int look_for_base(struct store_io *io, const struct restore_request *request,
                         struct chain *chain, const struct label *label)
{
    struct reply reply = {0};
    if (request->only || !chain_link_follows(&label->link, FOLLOWS_UNLABELLED))
        return EXIT_DONE;
    int error = list_first(io, request->directory, &reply);
    chain->position.target_has_files = error == 0 && reply.count > 0;
    if (error == -ENOENT)
        error = 0;
    if (error < 0)
        report_path(request->directory, reply.why ? reply.why : strerror(-error));
    reply_clear(&reply);
    return client_exit_of_errno(error);
}

/* Checks the chain for gaps before the restore, except in pipes. Returns an exit status. */
static int check_ahead(struct store_io *io, const struct restore_request *request,
                       struct chain *chain)
{
    struct label label = {0};
    const char *last = chain->files[chain->count - 1];
    if (!chain->position.is_directory && request->only == NULL)
        return EXIT_DONE;
    for (size_t i = 0; i < chain->count && label.link.chain == 0; i++)
        if (!tar_reader_peek(chain->files[i], &label))
            break;
    int status = read_record(io, request, chain, &label);
    if (status == EXIT_DONE)
        status = look_for_base(io, request, chain, &label);
    if (status == EXIT_DONE && !chain_admits_all(&chain->position, chain->files))
        status = refuse_gap(request);
    if (status == EXIT_DONE && tar_reader_peek(last, &label))
        status = require_settings(request, &label, last);
    return status;
}

static int check_next(struct store_io *io, const struct restore_request *request,
                      struct chain *chain, const struct label *label, const char *file)
{
    if (chain->position.is_directory && request->accepts_loss)
        return EXIT_DONE; /* check_ahead() has named the gaps */
    int status = chain->position.is_directory ? EXIT_DONE : read_record(io, request, chain, label);
    if (status == EXIT_DONE && !chain_admits(&chain->position, label, file))
        status = refuse_gap(request);
    if (status == EXIT_DONE && !chain->position.is_directory)
        status = require_settings(request, label, file);
    return status;
}

/* ---- extracting ---- */

static enum verification verification_of(const struct restore_request *request)
{
    return request->accepts_loss ? VERIFY_WARN : VERIFY_REQUIRE;
}

/* Gives the target the archived quota and storage class of "./". The root of a store that is in use
 * does not take those of a subdirectory. */
static void restore_top_settings(struct extraction *extraction,
                                 const struct restore_request *request, const struct label *label)
{
    bool keeps = extraction->keeps_top && (request->only || !label->whole_store);
    if (extraction->settings && label->has_settings && !keeps)
        settings_restore_directory(extraction->settings, "", extraction->top, &label->top);
    else if (extraction->settings && !request->only && !directory_settings_are_empty(&label->top))
        report_path("/", "keeps its own quota and class; to restore those of the archive's top "
                         "directory, give a DIR");
}

/* Checks that the archive may come next, and prepares the target for it. The target is created only
 * after the first file has turned out to be an archive. Returns an exit status. */
static int begin_archive(struct extraction *extraction, const struct restore_request *request,
                         struct chain *chain, const struct label *label, const char *file)
{
    const struct chain_link *link = &label->link;
    int status = check_next(extraction->io, request, chain, label, file);
    if (status == EXIT_DONE)
        status = extract_access_begin(extraction, label, true);
    if (status == EXIT_DONE && extraction->top == NULL)
        status = open_target(extraction, request);
    if (status != EXIT_DONE)
        return status;
    if (label->state == LABEL_BLANK && !chain->position.is_directory)
        report_path(file,
                    "has no members, so nothing is restored; unless it is an empty archive of "
                    "an earlier version or another program, it was zeroed");
    if (chain_starts_over(&chain->position, link))
        report_path(file, "begins a new chain, so files that were deleted just before it stay");
    extraction->is_increment = link->follows_count > chain_link_follows(link, FOLLOWS_NOTHING);
    chain_begin(&chain->position, label);
    if (link->chain != 0)
        status = chain_record_write(extraction->io, extraction->top, &chain->position.record);
    if (status == EXIT_DONE)
        restore_top_settings(extraction, request, label);
    return status;
}

static int restore_archive(struct extraction *extraction, const struct restore_request *request,
                           struct chain *chain, const char *file)
{
    struct progress *progress = &extraction->progress;
    struct tar_reader *reader = tar_reader_open(file, progress, verification_of(request));
    if (reader == NULL)
        return EXIT_NO;
    *progress = (struct progress){.verb = progress->verb, .total_bytes = tar_reader_size(reader)};
    tar_reader_set_await(reader, extraction_await_input, extraction);
    struct member *member = tar_reader_next(reader);
    struct label label = *tar_reader_label(reader);
    int status = tar_reader_is_broken(reader)
                     ? EXIT_NO
                     : begin_archive(extraction, request, chain, &label, file);
    while (member && status == EXIT_DONE && extraction_can_continue(extraction)) {
        extract_member(extraction, reader, member);
        member_free(member);
        member = extraction_can_continue(extraction) ? tar_reader_next(reader) : NULL;
    }
    member_free(member);
    implied_finish(extraction, tar_reader_saw_all(reader));
    bool complete = tar_reader_close(reader) && extraction_can_continue(extraction);
    extraction_finish(extraction, complete);
    if (request->accepts_loss) {
        chain->accepted_failures += extraction->failures;
        extraction->failures = 0;
    }
    if (status != EXIT_DONE || !complete || extraction->failures > 0 || spill_has_failed())
        return status != EXIT_DONE ? status : EXIT_NO;
    chain_advance(&chain->position, &label, file);
    if (label.link.chain != 0 &&
        chain_record_write(extraction->io, extraction->top, &chain->position.record) != EXIT_DONE)
        return EXIT_INDETERMINATE;
    return EXIT_DONE;
}

static int restore_all(struct extraction *extraction, const struct restore_request *request,
                       struct chain *chain)
{
    int status = EXIT_DONE;
    for (size_t i = 0; i < chain->count && status == EXIT_DONE; i++) {
        status = restore_archive(extraction, request, chain, chain->files[i]);
        if (status == EXIT_NO_QUORUM && i > 0)
            status = EXIT_INDETERMINATE;
        if (status != EXIT_DONE && i + 1 < chain->count)
            fprintf(stderr, "toystore: %s and the archives after it were not restored\n",
                    quote_name(chain->files[i + 1]));
    }
    extraction->failures += chain->accepted_failures;
    return status == EXIT_DONE && extraction->failures > 0 ? EXIT_NO : status;
}

/* Opens the target of restore --only, with the access restrictions in the last archive's label. */
static int open_target_of_selection(struct extraction *extraction,
                                    const struct restore_request *request,
                                    const struct chain *chain)
{
    struct label last;
    const char *file = chain->files[chain->count - 1];
    if (!tar_reader_peek(file, &last)) {
        report_path(file, "changed while it was being read");
        return EXIT_NO;
    }
    int status = extract_access_begin(extraction, &last, false);
    return status == EXIT_DONE ? open_target(extraction, request) : status;
}

static int restore_only(struct extraction *extraction, const struct restore_request *request,
                        const struct chain *chain)
{
    struct selection selection;
    struct label last;
    int status = selection_read(&selection, chain->files, chain->count, request->only,
                                verification_of(request))
                     ? open_target_of_selection(extraction, request, chain)
                     : EXIT_NO;
    if (status == EXIT_DONE) {
        if (tar_reader_peek(chain->files[chain->count - 1], &last))
            restore_top_settings(extraction, request, &last);
        /* With --accept-loss, the first reading has printed the warnings. */
        bool complete = selection_extract(&selection, extraction,
                                          request->accepts_loss ? VERIFY_NOTHING : VERIFY_REQUIRE);
        implied_finish(extraction, true);
        extraction_finish(extraction, complete);
        status = complete && extraction->failures == 0 ? EXIT_DONE : EXIT_NO;
    }
    selection_free(&selection);
    return status;
}

/* Restores the archives of `chain`, and returns an exit status. EXIT_INDETERMINATE: the cluster
 * stopped answering after a part had been restored. */
static int restore_chain(struct store_client *client, const struct restore_request *request,
                         struct chain *chain)
{
    struct store_io io;
    struct settings_restore settings = {0};
    struct extraction extraction = {.io = &io,
                                    .top_path = request->directory,
                                    .existing = VFS_REPLACE,
                                    .progress.verb = "restored",
                                    .settings = request->settings ? &settings : NULL};
    store_io_open(&io, client->remote);
    remote_unwind_when_lost(client->remote);
    extraction.versions = bucket_restore_new(&extraction, request->activates_rules);
    int status = check_ahead(&io, request, chain);
    if (status == EXIT_DONE && request->settings &&
        !settings_restore_begin(&settings, client, request->directory))
        status = EXIT_NO_QUORUM;
    if (status == EXIT_DONE)
        status = request->only ? restore_only(&extraction, request, chain)
                               : restore_all(&extraction, request, chain);
    if (!store_io_failed(&io))
        settings_restore_finish(&settings);
    settings_restore_free(&settings);
    if (placement_verify(&extraction) > 0 && status == EXIT_DONE)
        status = EXIT_NO;
    bucket_access_report(&extraction);
    if (!bucket_restore_finish(extraction.versions, status == EXIT_DONE && !spill_has_failed()) &&
        status == EXIT_DONE)
        status = EXIT_NO;
    bool began = extraction.top != NULL;
    vfs_node_unref(extraction.top);
    store_io_close(&io);
    if (began && store_io_failed(&io)) {
        store_io_explain(&io, "restore");
        return EXIT_INDETERMINATE;
    }
    if (extraction.failures > 0)
        fprintf(stderr, "toystore: %u files were not restored\n", extraction.failures);
    if (settings.failures > 0)
        fputs("toystore: not all quotas and classes were restored\n", stderr);
    return status == EXIT_DONE && (settings.failures > 0 || spill_has_failed()) ? EXIT_NO : status;
}

/* ---- entry points ---- */

/* restore --check: reads every archive, as a restore into an empty directory would. */
static int check_chain(struct chain *chain)
{
    bool intact = true;
    chain->position.is_check = true;
    for (size_t i = 0; i < chain->count; i++) {
        struct tar_reader *reader = tar_reader_open(chain->files[i], NULL, VERIFY_REQUIRE);
        if (reader == NULL)
            return EXIT_NO;
        for (struct member *member; (member = tar_reader_next(reader)) != NULL;) {
            if (member->kind == MEMBER_LOST_LIST)
                tar_reader_report_lost(reader, "");
            member_free(member);
        }
        intact &= !tar_reader_is_broken(reader) &&
                  chain_admits(&chain->position, tar_reader_label(reader), chain->files[i]);
        chain_advance(&chain->position, tar_reader_label(reader), chain->files[i]);
        intact &= tar_reader_close(reader);
    }
    return intact ? EXIT_DONE : EXIT_NO;
}

int restore_check(const char *source)
{
    struct chain chain;
    if (!find_archives(&(struct restore_request){.source = source}, &chain))
        return EXIT_NO;
    int status = check_chain(&chain);
    paths_free(chain.files);
    return status;
}

int restore_run(struct store_client *client, const struct restore_request *request)
{
    struct chain chain;
    if (!find_archives(request, &chain))
        return EXIT_NO;
    int status = restore_chain(client, request, &chain);
    paths_free(chain.files);
    if (status == EXIT_INDETERMINATE)
        fprintf(stderr, "toystore: a part is restored; the same command again restores all\n");
    return status;
}
