/* moment: see moment.h. */
#include "cli/moment.h"

#include <stdio.h>
#include <stdlib.h>

#define SECOND_US 1000000ull

json_t *moments_ask(struct cli *cli)
{
    enum toystore_status status = TOYSTORE_UNAVAILABLE;
    char *text = NULL;
    bool alive = remote_report(cli->remote, "moments", slice_str(""), &status, &text);
    json_t *report = alive && status == TOYSTORE_OK && text ? json_loads(text, 0, NULL) : NULL;
    free(text);
    if (!alive)
        cli->exit_status = cli_finish(cli, false);
    else if (report == NULL)
        cli->exit_status =
            cli_complain(cli->node, "this node knows of no past: is it an older one?");
    else if (!json_is_true(json_object_get(report, "history"))) {
        fprintf(stderr,
                "toystore: the past is not kept: `toystore config history on` begins it, and "
                "nodes know that half a minute later\n");
        cli->exit_status = EXIT_NO;
        json_decref(report);
        report = NULL;
    }
    return report;
}

static uint64_t us_of(const json_t *moment)
{
    return (uint64_t)json_integer_value(json_object_get(moment, "us"));
}

static const char *time_of(const json_t *moment)
{
    return json_string_value(json_object_get(moment, "time"));
}

/* "90s", "5m", "2h", "3d"; 0: it is none. */
static uint64_t read_age(const char *word)
{
    static const struct {
        char unit;
        uint64_t us;
    } units[] = {
        {'s', SECOND_US}, {'m', 60 * SECOND_US}, {'h', 3600 * SECOND_US}, {'d', 86400 * SECOND_US}};
    char *end;
    unsigned long count = strtoul(word, &end, 10);
    for (size_t i = 0; end != word && end[0] && !end[1] && i < ARRAY_COUNT(units); i++)
        if (units[i].unit == end[0])
            return count * units[i].us;
    return 0;
}

static bool same_time(const char *word, const char *time)
{
    for (; *word && *time; word++, time++)
        if (*word != *time && !(*word == ':' && *time == '.'))
            return false;
    return *word == *time;
}

static bool is_called(const json_t *moment, const char *word)
{
    json_t *names = json_object_get(moment, "names"), *name;
    size_t index;
    json_array_foreach(names, index, name)
    {
        if (strcmp(json_string_value(name), word) == 0)
            return true;
    }
    return same_time(word, time_of(moment));
}

void moment_say_none(void)
{
    fprintf(stderr,
            "toystore: no moment can be read yet: the first one comes some six minutes after the "
            "cluster began to keep its past\n");
}

static bool is_time(const char *word)
{
    return strspn(word, "0123456789") == 4 && word[4] == '-';
}

static void say_nearest(json_t *moments, const char *word)
{
    const char *before = NULL, *after = NULL;
    size_t index;
    const json_t *moment;
    if (read_age(word) == 0 && !is_time(word)) {
        fprintf(stderr,
                "toystore: no snapshot is called %s, or it cannot be read yet; a time is written "
                "as 2026-12-24T13.05, an age as 90s, 5m, 2h or 3d\n",
                word);
        return;
    }
    json_array_foreach(moments, index, moment)
    {
        if (strcmp(time_of(moment), word) < 0)
            before = time_of(moment);
        else if (after == NULL)
            after = time_of(moment);
    }
    if (before == NULL && after == NULL)
        moment_say_none();
    else
        fprintf(stderr, "toystore: %s is not kept; the nearest %s %s%s%s\n", word,
                before && after ? "are" : "is", before ? before : after,
                before && after ? " and " : "", before && after ? after : "");
}

bool moment_go_to(struct cli *cli, const char *word)
{
    json_t *report = moments_ask(cli);
    if (report == NULL)
        return false;
    json_t *moments = json_object_get(report, "moments");
    const json_t *moment, *found = NULL;
    uint64_t age_us = read_age(word);
    uint64_t now_us = (uint64_t)json_integer_value(json_object_get(report, "now_us"));
    size_t index;
    json_array_foreach(moments, index, moment)
    {
        if (age_us != 0 ? us_of(moment) + age_us <= now_us : is_called(moment, word))
            found = moment;
    }
    if (found)
        remote_be_at(cli->remote, us_of(found));
    else
        say_nearest(moments, word);
    if (found && age_us != 0)
        fprintf(stderr, "toystore: as of %s\n", time_of(found));
    cli->exit_status = found ? EXIT_DONE : EXIT_NO;
    json_decref(report);
    return found != NULL;
}
