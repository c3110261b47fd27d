/* Computes when lifecycle rules expire an object, version or upload; see rules.h. */
#include "s3/lifecycle/rules.h"

#include "s3/object/tags.h"

int64_t lifecycle_written_s(const struct stat *attr)
{
    int64_t modified_s = attr->st_mtim.tv_sec, changed_s = attr->st_ctim.tv_sec;
    return modified_s > changed_s ? modified_s : changed_s;
}

static bool has_action(const struct lifecycle_rule *rule, enum lifecycle_kind kind)
{
    bool expires = rule->days != 0 || rule->date_s != LIFECYCLE_NEVER;
    switch (kind) {
    case LIFECYCLE_CURRENT:
        return expires;
    case LIFECYCLE_NONCURRENT:
        return rule->noncurrent_days != 0 || rule->noncurrent_kept != 0;
    case LIFECYCLE_LONE_MARKER:
        return expires || rule->drops_lone_markers;
    case LIFECYCLE_UPLOAD:
        return rule->upload_days != 0;
    }
    return false;
}

static bool covers(const struct lifecycle_rule *rule, const struct lifecycle_subject *subject)
{
    return strncmp(subject->key, rule->prefix, strlen(rule->prefix)) == 0 &&
           subject->size >= rule->size_least && subject->size <= rule->size_most &&
           (subject->tags == NULL || s3_tags_include(*subject->tags, rule->tags));
}

static int64_t expiry_by(const struct lifecycle_rule *rule, const struct lifecycle_subject *subject,
                         int64_t day_s)
{
    int64_t days = rule->days;
    if (subject->kind == LIFECYCLE_NONCURRENT && subject->newer_noncurrent < rule->noncurrent_kept)
        return LIFECYCLE_NEVER;
    if (subject->kind == LIFECYCLE_NONCURRENT)
        days = rule->noncurrent_days;
    else if (subject->kind == LIFECYCLE_UPLOAD)
        days = rule->upload_days;
    else if (rule->date_s != LIFECYCLE_NEVER)
        return rule->date_s;
    return (subject->since_s / day_s + days + 1) * day_s;
}

struct lifecycle_expiry lifecycle_judge(const struct lifecycle *lifecycle,
                                        const struct lifecycle_subject *subject, int64_t day_s)
{
    struct lifecycle_expiry earliest = {.at_s = LIFECYCLE_NEVER};
    for (size_t i = 0; i < lifecycle->count; i++) {
        const struct lifecycle_rule *rule = &lifecycle->rules[i];
        if (!rule->enabled || !has_action(rule, subject->kind) || !covers(rule, subject))
            continue;
        int64_t at_s = expiry_by(rule, subject, day_s);
        if (at_s < earliest.at_s)
            earliest = (struct lifecycle_expiry){at_s, rule};
    }
    return earliest;
}

bool lifecycle_reaches(const struct lifecycle *lifecycle, enum lifecycle_kind kind,
                       const char *directory)
{
    for (size_t i = 0; i < lifecycle->count; i++) {
        const struct lifecycle_rule *rule = &lifecycle->rules[i];
        if (rule->enabled && has_action(rule, kind) &&
            strncmp(directory, rule->prefix, min_size(strlen(directory), strlen(rule->prefix))) ==
                0)
            return true;
    }
    return false;
}
