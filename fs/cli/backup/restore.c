/* toystore restore: finds the archives and the target directory, and extracts one archive after
 * the other. It stops at the first archive that cannot be restored completely. */
#include "cli/backup/restore.h"

#include "cli/backup.h"
#include "cli/backup/implied.h"
#include "cli/backup/selection.h"
#include "cli/cli.h"

#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>

struct chain {
    char **files; /* ends with NULL */
    size_t count;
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
        *ret = (struct chain){base_alloc(2 * sizeof *ret->files), 1};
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
    *ret = (struct chain){base_alloc(((size_t)count + 1) * sizeof *ret->files), (size_t)count};
    for (int i = 0; i < count; i++) {
        ret->files[i] = path_join(source, entries[i]->d_name);
        free(entries[i]);
    }
    free(entries);
    return true;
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
    int error;
    do {
        uint64_t after = reply->next;
        reply_clear(reply);
        vfs_list(extraction->io->vfs, (struct vfs_path){0}, after, VFS_LIST_NAMES, reply_store,
                 reply);
        error = store_io_wait(extraction->io, reply);
    } while (error == 0 && reply->count == 0 && reply->next != 0);
    extraction->keeps_top = reply->count > 0;
    return error;
}

static int open_target(struct extraction *extraction, const struct restore_request *request)
{
    struct reply reply = {0};
    int error = implied_open_top(extraction, &reply);
    if (error == 0 && !S_ISDIR(reply.attr.st_mode))
        error = -ENOTDIR;
    if (error == 0)
        extraction->top = vfs_node_ref(reply.node);
    if (error == 0 && !implied_is_top(extraction))
        error = decide_on_top(extraction, request, &reply);
    if (error < 0)
        report_path(request->directory, reply.why ? reply.why : strerror(-error));
    reply_clear(&reply);
    return cli_exit_of_errno(error);
}

/* Extracts the archives of the chain in order, stops after the first that is not restored
 * completely, and returns an exit status. The target is created only after the first file has
 * turned out to be an archive. */
static int restore_all(struct extraction *extraction, const struct restore_request *request,
                       const struct chain *chain)
{
    int status = EXIT_DONE;
    for (size_t i = 0; i < chain->count && status == EXIT_DONE; i++) {
        struct progress progress = {0};
        struct tar_reader *reader = tar_reader_open(chain->files[i], &progress);
        if (reader == NULL)
            return EXIT_NO;
        struct member *member = tar_reader_next(reader);
        if (i == 0 && !tar_reader_is_broken(reader))
            status = open_target(extraction, request);
        while (member && status == EXIT_DONE && !store_io_failed(extraction->io)) {
            extract_member(extraction, reader, member);
            member_free(member);
            member = store_io_failed(extraction->io) ? NULL : tar_reader_next(reader);
        }
        member_free(member);
        implied_finish(extraction, tar_reader_saw_all(reader));
        bool complete = tar_reader_close(reader) && !store_io_failed(extraction->io);
        extraction_finish(extraction, complete);
        if (status == EXIT_DONE && (!complete || extraction->failures > 0))
            status = EXIT_NO;
        if (status != EXIT_DONE && i + 1 < chain->count)
            fprintf(stderr, "toystore: %s and the archives after it were not restored\n",
                    chain->files[i + 1]);
    }
    return status;
}

static int restore_only(struct extraction *extraction, const struct restore_request *request,
                        const struct chain *chain)
{
    struct selection selection;
    int status = selection_read(&selection, chain->files, chain->count, request->only)
                     ? open_target(extraction, request)
                     : EXIT_NO;
    if (status == EXIT_DONE) {
        bool complete = selection_extract(&selection, extraction);
        implied_finish(extraction, true);
        extraction_finish(extraction, complete);
        status = complete && extraction->failures == 0 ? EXIT_DONE : EXIT_NO;
    }
    selection_free(&selection);
    return status;
}

int restore_archives(struct remote *remote, const struct restore_request *request)
{
    struct chain chain;
    struct store_io io;
    struct extraction extraction = {
        .io = &io, .top_path = request->directory, .existing = request->existing};
    if (!find_archives(request, &chain))
        return EXIT_NO;
    store_io_open(&io, remote);
    int status = request->only ? restore_only(&extraction, request, &chain)
                               : restore_all(&extraction, request, &chain);
    bool began = extraction.top != NULL;
    vfs_node_unref(extraction.top);
    store_io_close(&io);
    paths_free(chain.files);
    if (began && store_io_failed(&io)) {
        store_io_explain(&io, request->command);
        return EXIT_INDETERMINATE;
    }
    if (extraction.failures > 0)
        fprintf(stderr, "toystore: %u files were not restored\n", extraction.failures);
    return status;
}

int restore_command(struct cli *cli)
{
    char *only = cli->only ? path_clean(cli->only) : NULL;
    struct restore_request request = {.command = "restore",
                                      .source = cli->argv[1],
                                      .directory = cli->argc > 2 ? cli->argv[2] : "",
                                      .only = only,
                                      .existing = VFS_REPLACE};
    int status;
    if (cli->only && (only == NULL || *only == '\0')) {
        fprintf(stderr,
                "toystore: --only \"%s\": give a path as `tar -t` lists it, without \"..\"\n",
                cli->only);
        status = EXIT_USAGE;
    } else {
        status = cli_is_ready(cli) ? restore_archives(cli->remote, &request) : EXIT_NO_QUORUM;
    }
    if (status == EXIT_INDETERMINATE)
        fprintf(stderr, "toystore: a part is restored; the same command again restores all\n");
    free(only);
    return status;
}
