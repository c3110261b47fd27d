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

const char *string_of_bytes(struct arena *arena, const char *text)
{
    return report_copy(arena,
                       utf8_is_valid(slice_str(text)) ? text : quote_escaped(slice_str(text)));
}

static void note_effect(struct judged_member *member, enum warning_effect effect)
{
    member->has_advisory |= effect == WARNING_ADVISORY;
    member->has_work_warning |= effect == WARNING_WORK;
    member->has_warning |= effect != WARNING_ADVISORY && effect != WARNING_WORK;
}

/* Returns the names of the marked members, which the next warning is about, and unmarks them. */
static struct text_list take_marked(struct judgement *judgement, enum warning_effect effect)
{
    struct text_list names = {0};
    FOR_ITEMS (member, judgement->members) {
        if (!member->is_marked)
            continue;
        member->is_marked = false;
        *REPORT_APPEND(judgement->arena, &names) = member->name;
        note_effect(member, effect);
    }
    return names;
}

/* `names` are the members that the warning is about. */
static void append_warning(struct judgement *judgement, const char *id, enum warning_effect effect,
                           struct text_list names, const struct warning_line *line)
{
    bool is_condition = effect == WARNING_CONDITION || effect == WARNING_WORK;
    struct arena *arena = judgement->arena;
    struct warning_info warning = {
        .id = id,
        .nodes = names,
        .text = arena_string(arena, slice_of(line->text, line->problem_size)),
        .remedy = report_copy(arena, warning_line_remedy(line)),
        .advisory = effect == WARNING_ADVISORY,
        .line = report_copy(arena, line->text)};
    if (names.count == 1)
        warning.node = known_text(names.items[0]);
    if (is_condition)
        *REPORT_APPEND(arena, &judgement->verdict->conditions) = warning.line;
    *REPORT_APPEND(arena, warning.advisory ? &judgement->advisories : &judgement->warnings) =
        warning;
    judgement->work_warnings += effect == WARNING_WORK;
    judgement->ends |= effect == WARNING_ENDS || is_condition;
    judgement->holds |= effect == WARNING_HOLDS;
}

void warning_add(struct judgement *judgement, enum warning_kind kind, enum warning_effect effect,
                 struct judged_member *member, const char *format, ...)
{
    struct warning_line line;
    struct text_list names = {0};
    va_list args;
    va_start(args, format);
    warning_line_vformat(&line, format, args);
    va_end(args);
    if (member != NULL) {
        *REPORT_APPEND(judgement->arena, &names) = member->name;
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
    struct text_list names = take_marked(judgement, effect);
    if (names.count == 0)
        return;
    va_list args;
    va_start(args, format);
    warning_line_vformat(&rest, format, args);
    va_end(args);
    format_names(names, shown);
    warning_line_format(&line, "%s %s%.*s" REMEDY "%s", shown,
                        names.count == 1 ? verb_one : verb_many, (int)rest.problem_size, rest.text,
                        warning_line_remedy(&rest));
    append_warning(judgement, identifiers[kind], effect, names, &line);
}

void warning_add_reported(struct judgement *judgement, const char *id, enum warning_effect effect,
                          const struct warning_line *line)
{
    append_warning(judgement, id, effect, take_marked(judgement, effect), line);
}

void warnings_demote_routine(struct judgement *judgement)
{
    size_t count = judgement->warnings.count;
    assert(judgement->work_warnings <= count);
    bool is_routine =
        count > 0 && count == judgement->work_warnings && routine_covers_all_work(judgement);
    FOR_ITEMS (member, judgement->members)
        if (member->has_work_warning)
            note_effect(member, is_routine ? WARNING_ADVISORY : WARNING_CONDITION);
    if (!is_routine)
        return;
    FOR_ITEMS (warning, judgement->warnings) {
        warning->advisory = true;
        *REPORT_APPEND(judgement->arena, &judgement->advisories) = *warning;
    }
    judgement->warnings.count = 0;
    judgement->verdict->has_routine_work = true;
}

size_t warning_count(const struct judgement *judgement, const char *id)
{
    size_t count = 0;
    FOR_ITEMS (warning, judgement->warnings)
        count += field_is(warning->id, id);
    return count;
}

void format_names(struct text_list names, char ret[NAMES_SIZE])
{
    size_t used = 0, shown = 0, count = names.count;
    ret[0] = '\0';
    for (; shown < min_size(count, NAMES_SHOWN); shown++) {
        const char *name = quote_name(names.items[shown]);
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
