/* kept: what the cluster's settings say of the past (PROTOCOL 12): whether it is kept, moments with
 * a name, and what was taken out of all moments. */
#include "cli/kept.h"
#include "cli/moment.h"

#include "rules/key.h"
#include "wire/messages.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

/* Until a setting holds, all storing members have read it. */
enum { HEARD_S = 300, TRIES_MAX = 10 };
#define SECOND_US 1000000ull

/* ---- the cluster's settings ---- */

static void settings_seen(void *arg, const struct toystore_result *result)
{
    struct settings *settings = arg;
    *settings = (struct settings){.status = result->status};
    if (result->status != TOYSTORE_OK || result->version_count == 0)
        return;
    struct keep_settings stored;
    settings->op = result->versions[0].op;
    settings->malformed = !keep_settings_decode(slice_public(result->versions[0].value), &stored) ||
                          stored.names.count > MOMENTS_NAMED_MAX ||
                          stored.forgotten.count > MOMENTS_FORGOTTEN_MAX;
    if (settings->malformed)
        return;
    settings->moments.minute_us = stored.minute_us;
    settings->moments.from_us = stored.from_us;
    struct cursor cursor = cursor_of(stored.names.items);
    struct keep_item item;
    for (uint32_t i = 0; i < stored.names.count && keep_item_read(&cursor, &item); i++) {
        settings->moments.named[settings->moments.named_count++] = item.moment_us;
        snprintf(settings->names[i], sizeof settings->names[i], "%.*s", (int)item.name.size,
                 (const char *)item.name.data);
    }
    cursor = cursor_of(stored.forgotten.items);
    struct forget_item gone;
    for (uint32_t i = 0; i < stored.forgotten.count && forget_item_read(&cursor, &gone); i++)
        settings->forgotten[settings->moments.forgotten_count++] =
            (struct forgotten){gone.id, gone.until_us};
}

static bool settings_read(struct cli *cli, struct settings *ret)
{
    struct toystore_request get = {.type = TOYSTORE_GET, .key = cli_key(KEY_HISTORY), .strict = 1};
    if (!remote_call(cli->remote, &get, settings_seen, ret)) {
        cli->exit_status = cli_finish(cli, false);
        return false;
    }
    bool known = ret->status == TOYSTORE_OK || ret->status == TOYSTORE_NOT_FOUND;
    if (!known || ret->malformed)
        cli->exit_status =
            cli_complain(cli->node, ret->malformed ? "its settings are of a newer toystore"
                                                   : toystore_status_meaning(ret->status));
    return known && !ret->malformed;
}

static void settings_put(void *arg, const struct toystore_result *result)
{
    struct settings *settings = arg;
    settings->status = result->status;
}

/* CONFLICT: somebody else has changed them. */
static bool settings_write(struct cli *cli, struct settings *settings)
{
    struct buf items = {0}, forgotten = {0}, value = {0};
    const struct moments *moments = &settings->moments;
    for (size_t i = 0; i < moments->named_count; i++)
        keep_item_encode(&items, &(struct keep_item){.name = slice_str(settings->names[i]),
                                                     .moment_us = moments->named[i]});
    for (size_t i = 0; i < moments->forgotten_count; i++)
        forget_item_encode(&forgotten,
                           &(struct forget_item){.id = settings->forgotten[i].id,
                                                 .until_us = settings->forgotten[i].until_us});
    keep_settings_encode(
        &value, &(struct keep_settings){
                    .minute_us = moments->minute_us,
                    .from_us = moments->from_us,
                    .names = {(uint32_t)moments->named_count, buf_slice(&items)},
                    .forgotten = {(uint32_t)moments->forgotten_count, buf_slice(&forgotten)}});
    struct toystore_request put = {.type = TOYSTORE_PUT,
                                   .key = cli_key(KEY_HISTORY),
                                   .condition = TOYSTORE_IF_MATCH,
                                   .match = &settings->op,
                                   .match_count = settings->op.sequence != 0,
                                   .exclusive = true,
                                   .durable = true,
                                   .kind = TOYSTORE_INTERNAL,
                                   .value = {buf_slice(&value).data, value.size}};
    bool alive = remote_call(cli->remote, &put, settings_put, settings);
    buf_free(&items);
    buf_free(&forgotten);
    buf_free(&value);
    return alive;
}

int kept_change(struct cli *cli, bool (*change)(struct cli *cli, struct settings *settings))
{
    static struct settings settings;
    unsigned tries = 0;
    do {
        if (!settings_read(cli, &settings))
            return cli->exit_status;
        if (!change(cli, &settings))
            return cli->exit_status;
        if (!settings_write(cli, &settings))
            return cli_finish_put(cli, false);
    } while (settings.status == TOYSTORE_CONFLICT && ++tries < TRIES_MAX);
    cli_explain(cli, settings.status, NULL);
    return cli_exit_of(settings.status);
}

uint64_t kept_cluster_us(struct cli *cli)
{
    enum toystore_status status = TOYSTORE_UNAVAILABLE;
    char *text = NULL;
    remote_report(cli->remote, "moments", slice_str(""), &status, &text);
    json_t *report = status == TOYSTORE_OK && text ? json_loads(text, 0, NULL) : NULL;
    uint64_t now_us = (uint64_t)json_integer_value(json_object_get(report, "now_us"));
    json_decref(report);
    free(text);
    return now_us ? now_us : (uint64_t)time(NULL) * SECOND_US;
}

static uint64_t taken_us; /* the moment that is asked for: a snapshot, or the first one */

/* The next full minute that is kept. */
static uint64_t next_moment(struct cli *cli, const struct moments *moments)
{
    uint64_t minute_us = moments->minute_us;
    return max_u64(kept_cluster_us(cli) / minute_us + 1,
                   (moments->from_us + minute_us - 1) / minute_us) *
           minute_us;
}

/* ---- config ---- */

static bool turn_on(struct cli *cli, struct settings *settings)
{
    if (settings->moments.minute_us != 0) {
        puts("history is on already");
        cli->exit_status = EXIT_DONE;
        return false;
    }
    settings->moments.minute_us = MOMENT_MINUTE_US;
    settings->moments.from_us = kept_cluster_us(cli) + HEARD_S * SECOND_US;
    taken_us = next_moment(cli, &settings->moments);
    return true;
}

static bool turn_off(struct cli *cli, struct settings *settings)
{
    size_t named = settings->moments.named_count;
    /* Where nothing is said yet, the founder may be about to turn it on. */
    if (settings->moments.minute_us == 0 && settings->op.sequence != 0) {
        puts("history is off already");
        cli->exit_status = EXIT_DONE;
        return false;
    }
    if (named > 0) {
        fprintf(stderr,
                "toystore: snapshot %s would be lost: give it up first, by `toystore snapshot "
                "--release %s`\n",
                settings->names[0], settings->names[0]);
        cli->exit_status = EXIT_NO;
        return false;
    }
    settings->moments = (struct moments){0};
    return true;
}

bool history_is_on(struct cli *cli, bool *ret_on)
{
    struct settings *settings = base_alloc(sizeof *settings);
    bool known = settings_read(cli, settings);
    *ret_on = settings->moments.minute_us != 0;
    free(settings);
    return known;
}

int history_turn(struct cli *cli, const char *word)
{
    bool on = strcmp(word, "on") == 0;
    if (!on && strcmp(word, "off") != 0) {
        fprintf(stderr, "toystore: history is on or off, not %s\n", word);
        return EXIT_USAGE;
    }
    int status = kept_change(cli, on ? turn_on : turn_off);
    if (status == EXIT_DONE && taken_us != 0) {
        char text[UTC_TEXT_SIZE];
        utc_text(taken_us, false, text);
        fprintf(stderr, "toystore: %s is the first moment; it can be read 35 seconds later\n",
                text);
    }
    return status;
}

/* ---- snapshot ---- */

static bool is_name(const char *name)
{
    size_t size = strlen(name);
    return size > 0 && size <= MOMENT_NAME_MAX && strchr(name, '/') == NULL && name[0] != '.' &&
           !(name[0] >= '0' && name[0] <= '9');
}

static size_t find_name(const struct settings *settings, const char *name)
{
    size_t i = 0;
    while (i < settings->moments.named_count && strcmp(settings->names[i], name) != 0)
        i++;
    return i;
}

static bool add_name(struct cli *cli, struct settings *settings)
{
    struct moments *moments = &settings->moments;
    const char *why = NULL;
    if (moments->minute_us == 0)
        why = "the past is not kept: `toystore config history on` begins it";
    else if (find_name(settings, cli->argv[1]) < moments->named_count)
        why = "there is a snapshot of that name";
    else if (moments->named_count == MOMENTS_NAMED_MAX)
        why = "there are 40 snapshots already: release one";
    if (why) {
        cli_complain(cli->argv[1], why);
        cli->exit_status = EXIT_NO;
        return false;
    }
    taken_us = next_moment(cli, moments);
    snprintf(settings->names[moments->named_count], sizeof settings->names[0], "%s", cli->argv[1]);
    moments->named[moments->named_count++] = taken_us;
    return true;
}

static bool release_name(struct cli *cli, struct settings *settings)
{
    struct moments *moments = &settings->moments;
    size_t at = find_name(settings, cli->argv[1]);
    if (at == moments->named_count) {
        cli_complain(cli->argv[1], "no snapshot is called so");
        cli->exit_status = EXIT_NO;
        return false;
    }
    moments->named_count--;
    moments->named[at] = moments->named[moments->named_count];
    memcpy(settings->names[at], settings->names[moments->named_count], sizeof settings->names[at]);
    return true;
}

/* Until it can be read: half a minute behind the next full one. */
static void wait_for_moment(struct cli *cli)
{
    struct settings *settings = base_alloc(sizeof *settings);
    if (settings_read(cli, settings)) {
        uint64_t ready_us = moment_ready_us(&settings->moments, taken_us), now_us;
        char text[MOMENT_TEXT_SIZE];
        moment_text(&settings->moments, taken_us, text);
        bool first = taken_us > kept_cluster_us(cli) + settings->moments.minute_us;
        if (first)
            fprintf(stderr,
                    "toystore: the past is kept from %s on: the snapshot shows that moment, not "
                    "this one\n",
                    text);
        if (first || isatty(STDERR_FILENO))
            fprintf(stderr, "toystore: waiting until %s can be read; its name is given already\n",
                    text);
        while ((now_us = kept_cluster_us(cli)) < ready_us)
            usleep((useconds_t)min_u64(ready_us - now_us, SECOND_US));
        printf("%s\n", text);
    }
    free(settings);
}

int run_snapshot(struct cli *cli)
{
    if (cli->release)
        return kept_change(cli, release_name);
    if (!is_name(cli->argv[1])) {
        cli_complain(cli->argv[1], "a snapshot's name has no slash and begins with a letter");
        return EXIT_USAGE;
    }
    int status = kept_change(cli, add_name);
    if (status == EXIT_DONE)
        wait_for_moment(cli);
    return status;
}
