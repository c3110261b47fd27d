/* undelete: what was deleted is made again, out of the last moment that has all of it.
 *
 * Enters from toystore.c; leaves to backup.h: an archive of then becomes files of now. */
#include "cli/backup.h"
#include "cli/moment.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* Where KEY stands. */
struct place {
    char *directory;
    const char *name;
};

static struct place place_of(const char *path)
{
    const char *slash = strrchr(path, '/');
    if (slash == NULL)
        return (struct place){base_string(slice_str("")), path};
    return (struct place){base_string(slice_of(path, (size_t)(slash - path))), slash + 1};
}

static void seen(void *arg, const struct toystore_result *result)
{
    *(enum toystore_status *)arg = result->status;
}

/* Whether something stands there now. False: the connection is lost. */
static bool look_now(struct cli *cli, bool *ret_stands)
{
    char *key = NULL;
    enum toystore_status status = TOYSTORE_NOT_FOUND;
    int error = cli_look_for(cli, cli->argv[1], &key);
    struct toystore_request get = {.type = TOYSTORE_GET, .key = cli_key(key ? key : "")};
    bool alive = error != -EPIPE && (error < 0 || remote_call(cli->remote, &get, seen, &status));
    free(key);
    *ret_stands = status == TOYSTORE_OK;
    return alive;
}

/* ---- the moment ---- */

static uint64_t us_of(const json_t *moment)
{
    return (uint64_t)json_integer_value(json_object_get(moment, "us"));
}

static int names_at(struct cli *cli, const json_t *moment, const struct place *place,
                    struct stamps *ret)
{
    remote_be_at(cli->remote, us_of(moment));
    return backup_names(cli->remote, place->directory, place->name, ret);
}

static bool lacks_some(const struct stamps *now, const struct stamps *before)
{
    struct buf gone = {0};
    stamps_gone(before, now, &gone);
    bool some = gone.size > 0;
    buf_free(&gone);
    return some;
}

/* A large tree is not deleted at once: a moment meanwhile has a part of it. It is known by this,
 * that since the one before names have gone and none has come; an hour before, that says nothing.
 */
static int find_whole(struct cli *cli, json_t *report, const struct place *place,
                      const json_t **ret)
{
    json_t *moments = json_object_get(report, "moments");
    uint64_t near_us = 5 * (uint64_t)json_integer_value(json_object_get(report, "minute_us"));
    struct stamps names = {0}, earlier = {0};
    size_t i = json_array_size(moments);
    int error = 0;
    while (error == 0 && names.of.count == 0 && i-- > 0) {
        *ret = json_array_get(moments, i);
        error = names_at(cli, *ret, place, &names);
    }
    if (names.of.count == 0)
        *ret = NULL;
    while (error == 0 && *ret && i-- > 0) {
        const json_t *moment = json_array_get(moments, i);
        if (us_of(moment) + near_us < us_of(*ret))
            break;
        error = names_at(cli, moment, place, &earlier);
        if (error < 0 || !lacks_some(&names, &earlier) || lacks_some(&earlier, &names))
            break;
        *ret = moment;
        stamps_free(&names);
        names = earlier;
        earlier = (struct stamps){0};
    }
    stamps_free(&names);
    stamps_free(&earlier);
    return error;
}

/* The one that was asked for. */
static int go_to_named(struct cli *cli, const struct place *place)
{
    struct stamps names = {0};
    if (!moment_go_to(cli, cli->at))
        return cli->exit_status;
    int error = backup_names(cli->remote, place->directory, place->name, &names);
    bool stood = names.of.count > 0;
    stamps_free(&names);
    if (error < 0)
        return cli_complain(cli->argv[1], strerror(-error));
    if (!stood)
        cli_complain(cli->argv[1], "did not stand there then");
    return stood ? EXIT_DONE : EXIT_NO;
}

/* The remote shows it from here on. */
static int go_to_whole(struct cli *cli, const struct place *place)
{
    const json_t *moment = NULL;
    json_t *report = moments_ask(cli);
    if (report == NULL)
        return cli->exit_status;
    int error = find_whole(cli, report, place, &moment), status = EXIT_DONE;
    if (error < 0) {
        status = cli_complain(cli->argv[1], strerror(-error));
    } else if (moment == NULL) {
        cli_complain(cli->argv[1], "stood at none of the moments that are kept");
        status = EXIT_NO;
    } else {
        remote_be_at(cli->remote, us_of(moment));
        fprintf(stderr, "toystore: %s comes back as of %s\n", cli->argv[1],
                json_string_value(json_object_get(moment, "time")));
    }
    json_decref(report);
    return status;
}

/* ---- the files ---- */

static const char *directory_of_files(void)
{
    const char *directory = getenv("TMPDIR");
    return directory && directory[0] ? directory : "/var/tmp";
}

static int make_of(struct cli *cli, const struct place *place, const char *archive)
{
    struct stat st;
    int read = backup_entry(cli->remote, archive, place->directory, place->name);
    remote_be_at(cli->remote, 0);
    if (stat(archive, &st) != 0 || st.st_size == 0) {
        fprintf(stderr,
                "toystore: nothing was brought back, which goes through a file in %s: TMPDIR "
                "can name another directory\n",
                directory_of_files());
        return read;
    }
    int made = restore_run(cli->remote, archive, place->directory);
    return made == EXIT_DONE ? read : made;
}

static int make_again(struct cli *cli, const struct place *place)
{
    char *archive = NULL;
    if (asprintf(&archive, "%s/toystore-undelete-XXXXXX", directory_of_files()) < 0)
        abort();
    int fd = mkstemp(archive), status;
    if (fd < 0) {
        status = cli_complain_of_file(archive, -errno);
    } else {
        close(fd);
        status = make_of(cli, place, archive);
        unlink(archive);
    }
    free(archive);
    return status;
}

int run_undelete(struct cli *cli)
{
    bool stands;
    cli_trim_path(cli->argv[1]);
    remote_be_at(cli->remote, 0);
    if (!look_now(cli, &stands))
        return cli_finish(cli, false);
    if (stands) {
        cli_complain(cli->argv[1], "it is there: give it another name first");
        return EXIT_NO;
    }
    struct place place = place_of(cli->argv[1]);
    int status = cli->at ? go_to_named(cli, &place) : go_to_whole(cli, &place);
    if (status == EXIT_DONE)
        status = make_again(cli, &place);
    free(place.directory);
    return status;
}
