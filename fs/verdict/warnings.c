/* warnings: the list of a verdict's warnings, and the formatting that their texts share. */
#include "verdict/verdict_priv.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

enum { LINE_SIZE = 1500, NAMES_SHOWN = 10, NAMES_TAIL_SIZE = 40 };

json_t *string_of_bytes(const char *text)
{
    json_t *string = json_string(text);
    if (string != NULL)
        return string;
    char *ascii = base_string(slice_str(text));
    for (char *at = ascii; *at != '\0'; at++)
        if ((unsigned char)*at > 0x7f)
            *at = '?';
    string = json_string(ascii);
    free(ascii);
    return string;
}

/* Returns the end of the problem in `line`, where "; " and the remedy follow, or the line ends. */
static size_t problem_size(const char *line)
{
    size_t depth = 0, at = 0;
    for (; line[at] != '\0'; at++) {
        depth += line[at] == '(';
        depth -= line[at] == ')' && depth > 0;
        if (depth == 0 && strncmp(line + at, "; ", 2) == 0)
            break;
    }
    /* The released wording for an absent node has a colon instead. */
    const char *colon = strstr(line, " not answer: start ");
    return colon != NULL ? min_size(at, (size_t)(colon - line) + strlen(" not answer")) : at;
}

static void note_effect(struct judged_member *member, enum warning_effect effect)
{
    member->has_advisory |= effect == WARNING_ADVISORY;
    member->has_warning |= effect != WARNING_ADVISORY;
}

/* Takes over `names`, the members that the warning is about. Modifies `line`. */
static void append_warning(struct judgement *judgement, const char *id, enum warning_effect effect,
                           json_t *names, char *line)
{
    json_t *whole = string_of_bytes(line);
    size_t size = problem_size(line);
    const char *remedy = line[size] != '\0' ? line + size + 2 : "";
    line[size] = '\0';
    json_t *warning =
        json_pack("{s:s, s:O?, s:o, s:o, s:o, s:b, s:o}", "id", id, "node",
                  json_array_size(names) == 1 ? json_array_get(names, 0) : NULL, "nodes", names,
                  "text", string_of_bytes(line), "remedy", string_of_bytes(remedy), "advisory",
                  effect == WARNING_ADVISORY, "line", whole);
    if (effect == WARNING_CONDITION)
        json_array_append(judgement->verdict->conditions, warning);
    json_array_append_new(effect == WARNING_ADVISORY ? judgement->advisories : judgement->warnings,
                          warning);
    judgement->ends |= effect == WARNING_ENDS || effect == WARNING_CONDITION;
    judgement->holds |= effect == WARNING_HOLDS;
}

void warning_add(struct judgement *judgement, const char *id, enum warning_effect effect,
                 struct judged_member *member, const char *format, ...)
{
    char line[LINE_SIZE];
    json_t *names = json_array();
    va_list args;
    va_start(args, format);
    vsnprintf(line, sizeof line, format, args);
    va_end(args);
    if (member != NULL) {
        json_array_append_new(names, json_string(member->name));
        note_effect(member, effect);
    }
    append_warning(judgement, id, effect, names, line);
}

void warning_add_for_marked(struct judgement *judgement, const char *id, enum warning_effect effect,
                            const char *verb_one, const char *verb_many, const char *rest)
{
    char line[LINE_SIZE], shown[NAMES_SIZE];
    json_t *names = json_array();
    for (size_t i = 0; i < judgement->member_count; i++) {
        struct judged_member *member = &judgement->members[i];
        if (!member->is_marked)
            continue;
        member->is_marked = false;
        json_array_append_new(names, json_string(member->name));
        note_effect(member, effect);
    }
    if (json_array_size(names) == 0) {
        json_decref(names);
        return;
    }
    format_names(names, shown);
    snprintf(line, sizeof line, "%s %s%s", shown,
             json_array_size(names) == 1 ? verb_one : verb_many, rest);
    append_warning(judgement, id, effect, names, line);
}

size_t warning_count(const struct judgement *judgement, const char *id)
{
    size_t count = 0;
    for (size_t i = 0; i < json_array_size(judgement->warnings); i++)
        count += field_is(json_array_get(judgement->warnings, i), "id", id);
    return count;
}

void format_names(const json_t *names, char ret[NAMES_SIZE])
{
    size_t used = 0, shown = 0, count = json_array_size(names);
    ret[0] = '\0';
    for (; shown < min_size(count, NAMES_SHOWN); shown++) {
        const char *name = text_of(json_array_get(names, shown));
        if (used + strlen(name) + NAMES_TAIL_SIZE > NAMES_SIZE)
            break;
        used += (size_t)snprintf(ret + used, NAMES_SIZE - used, "%s%s", shown ? ", " : "", name);
    }
    if (shown < count)
        snprintf(ret + used, NAMES_SIZE - used, " and %zu more", count - shown);
}

void format_age(int64_t age_s, char ret[AGE_TEXT_SIZE])
{
    enum { MINUTE_S = 60, HOUR_S = 3600, DAY_S = 86400 };
    long long seconds = llabs(age_s);
    const char *side = age_s <= -MINUTE_S ? "in the future" : "ago";
    if (seconds >= 2LL * DAY_S)
        snprintf(ret, AGE_TEXT_SIZE, "%lld days %s", seconds / DAY_S, side);
    else if (seconds >= 2LL * HOUR_S)
        snprintf(ret, AGE_TEXT_SIZE, "%lld hours %s", seconds / HOUR_S, side);
    else
        snprintf(ret, AGE_TEXT_SIZE, "%lld min %s", seconds / MINUTE_S, side);
}
