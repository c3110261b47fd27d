/* warnings: the list of a verdict's warnings, and the formatting that their texts share. */
#include "verdict/verdict_priv.h"

#include "base/utf8.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

enum { NAMES_SHOWN = 10, NAMES_TAIL_SIZE = 40 };

static const char *const identifiers[] = {
#define WARNING(identifier) #identifier,
#include "verdict/warnings.def"
#undef WARNING
};

json_t *string_of_bytes(const char *text)
{
    return json_string(utf8_is_valid(slice_str(text)) ? text : quote_escaped(slice_str(text)));
}

static void note_effect(struct judged_member *member, enum warning_effect effect)
{
    member->has_advisory |= effect == WARNING_ADVISORY;
    member->has_work_warning |= effect == WARNING_WORK;
    member->has_warning |= effect != WARNING_ADVISORY && effect != WARNING_WORK;
}

/* Returns the names of the marked members, which the next warning is about, and unmarks them. */
static json_t *take_marked(struct judgement *judgement, enum warning_effect effect)
{
    json_t *names = json_array();
    for (size_t i = 0; i < judgement->member_count; i++) {
        struct judged_member *member = &judgement->members[i];
        if (!member->is_marked)
            continue;
        member->is_marked = false;
        json_array_append_new(names, json_string(member->name));
        note_effect(member, effect);
    }
    return names;
}

/* Takes over `names`, the members that the warning is about. */
static void append_warning(struct judgement *judgement, const char *id, enum warning_effect effect,
                           json_t *names, const struct warning_line *line)
{
    bool is_condition = effect == WARNING_CONDITION || effect == WARNING_WORK;
    json_t *warning =
        json_pack("{s:s, s:O?, s:o, s:s%, s:s, s:b, s:s}", "id", id, "node",
                  json_array_size(names) == 1 ? json_array_get(names, 0) : NULL, "nodes", names,
                  "text", line->text, line->problem_size, "remedy", warning_line_remedy(line),
                  "advisory", effect == WARNING_ADVISORY, "line", line->text);
    assert(warning != NULL); /* a warning that is dropped would leave the cluster healthy */
    if (is_condition)
        json_array_append(judgement->verdict->conditions, warning);
    json_array_append_new(effect == WARNING_ADVISORY ? judgement->advisories : judgement->warnings,
                          warning);
    judgement->work_warnings += effect == WARNING_WORK;
    judgement->ends |= effect == WARNING_ENDS || is_condition;
    judgement->holds |= effect == WARNING_HOLDS;
}

void warning_add(struct judgement *judgement, enum warning_kind kind, enum warning_effect effect,
                 struct judged_member *member, const char *format, ...)
{
    struct warning_line line;
    json_t *names = json_array();
    va_list args;
    va_start(args, format);
    warning_line_vformat(&line, format, args);
    va_end(args);
    if (member != NULL) {
        json_array_append_new(names, json_string(member->name));
        note_effect(member, effect);
    }
    append_warning(judgement, identifiers[kind], effect, names, &line);
}

void warning_add_for_marked(struct judgement *judgement, enum warning_kind kind,
                            enum warning_effect effect, const char *verb_one, const char *verb_many,
                            const char *format, ...)
{
    struct warning_line rest, line;
    char shown[NAMES_SIZE];
    json_t *names = take_marked(judgement, effect);
    if (json_array_size(names) == 0) {
        json_decref(names);
        return;
    }
    va_list args;
    va_start(args, format);
    warning_line_vformat(&rest, format, args);
    va_end(args);
    format_names(names, shown);
    warning_line_format(&line, "%s %s%.*s" REMEDY "%s", shown,
                        json_array_size(names) == 1 ? verb_one : verb_many, (int)rest.problem_size,
                        rest.text, warning_line_remedy(&rest));
    append_warning(judgement, identifiers[kind], effect, names, &line);
}

void warning_add_reported(struct judgement *judgement, const char *id, enum warning_effect effect,
                          const struct warning_line *line)
{
    append_warning(judgement, id, effect, take_marked(judgement, effect), line);
}

void warnings_demote_routine(struct judgement *judgement)
{
    size_t count = json_array_size(judgement->warnings);
    assert(judgement->work_warnings <= count);
    bool is_routine =
        count > 0 && count == judgement->work_warnings && routine_covers_all_work(judgement);
    for (size_t i = 0; i < judgement->member_count; i++) {
        struct judged_member *member = &judgement->members[i];
        if (member->has_work_warning)
            note_effect(member, is_routine ? WARNING_ADVISORY : WARNING_CONDITION);
    }
    if (!is_routine)
        return;
    for (size_t i = 0; i < count; i++)
        json_object_set_new(json_array_get(judgement->warnings, i), "advisory", json_true());
    json_array_extend(judgement->advisories, judgement->warnings);
    json_array_clear(judgement->warnings);
    judgement->verdict->has_routine_work = true;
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
        const char *name = quote_name(text_of(json_array_get(names, shown)));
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
