/* Bucket policies (policy.h). One pass both checks a policy and evaluates it, so nothing is
 * accepted that is not enforced. */
#include "s3/bucket/policy.h"

#include <jansson.h>
#include <strings.h>

#define ARN "arn:aws:s3:::"

struct evaluation {
    const char *bucket, *name;
    enum s3_policy_action action;
    bool allowed;
    enum s3_error error;
    const char *why;
};

static bool malformed(struct evaluation *evaluation, const char *why)
{
    evaluation->error = S3_MALFORMED_POLICY;
    evaluation->why = why;
    return false;
}

static bool unsupported(struct evaluation *evaluation, const char *why)
{
    evaluation->error = S3_NOT_IMPLEMENTED;
    evaluation->why = why;
    return false;
}

/* Returns the number of items in a policy's list. A single value counts as a list of one, and NULL
 * as an empty list. */
static size_t list_size(const json_t *list)
{
    return json_is_array(list) ? json_array_size(list) : list != NULL;
}

static json_t *list_get(json_t *list, size_t index)
{
    return json_is_array(list) ? json_array_get(list, index) : list;
}

static bool is_text_list(json_t *list)
{
    for (size_t i = 0; i < list_size(list); i++)
        if (!json_is_string(list_get(list, i)))
            return false;
    return list_size(list) > 0;
}

static bool is_text(const json_t *value, const char *text)
{
    return json_is_string(value) && strcmp(json_string_value(value), text) == 0;
}

static bool has_only(const json_t *object, const char *const *names, size_t count)
{
    size_t known = 0;
    for (size_t i = 0; i < count; i++)
        known += json_object_get(object, names[i]) != NULL;
    return known == json_object_size(object);
}

/* Sets *matched if the key or prefix under evaluation matches `pattern`. Records an error and
 * returns false if the pattern is unsupported. */
static bool match(struct evaluation *evaluation, const char *pattern, bool wildcards, bool *matched)
{
    size_t literal = wildcards ? strcspn(pattern, "*?") : strlen(pattern);
    bool open = strcmp(pattern + literal, "*") == 0;
    if ((pattern[literal] != '\0' && !open) || strstr(pattern, "${"))
        return unsupported(evaluation,
                           "A pattern can only have one *, at its end, and no ? or ${}.");
    *matched |= strncmp(pattern, evaluation->name, literal + !open) == 0;
    return true;
}

static bool is_everybody(json_t *principal)
{
    if (json_object_size(principal) == 1)
        principal = json_object_get(principal, "AWS");
    return list_size(principal) == 1 && is_text(list_get(principal, 0), "*");
}

/* Parses a statement's Action list into *ret, with one bit for each enum s3_policy_action. Records
 * an error and returns false if the list is malformed or has an unsupported action. */
static bool read_actions(struct evaluation *evaluation, json_t *list, unsigned *ret)
{
    static const char *const names[] = {[S3_POLICY_GET_OBJECT] = "s3:GetObject",
                                        [S3_POLICY_LIST_BUCKET] = "s3:ListBucket",
                                        [S3_POLICY_GET_LOCATION] = "s3:GetBucketLocation"};
    if (!is_text_list(list))
        return malformed(evaluation, "Each statement needs an Action.");
    for (size_t i = 0; i < list_size(list); i++) {
        size_t action = 0;
        while (action < ARRAY_COUNT(names) &&
               strcasecmp(json_string_value(list_get(list, i)), names[action]) != 0)
            action++;
        if (action == ARRAY_COUNT(names))
            return unsupported(evaluation,
                               "A policy can only allow s3:GetObject, s3:ListBucket and "
                               "s3:GetBucketLocation.");
        *ret |= 1U << action;
    }
    return true;
}

static bool match_resources(struct evaluation *evaluation, json_t *list, unsigned actions,
                            bool *ret_matched)
{
    const unsigned on_objects = 1U << S3_POLICY_GET_OBJECT;
    size_t bucket_size = strlen(evaluation->bucket);
    bool has_bucket = false, has_objects = false, object_matched = false;
    if (!is_text_list(list))
        return malformed(evaluation, "Each statement needs a Resource.");
    for (size_t i = 0; i < list_size(list); i++) {
        const char *resource = json_string_value(list_get(list, i));
        bool inside = strncmp(resource, ARN, strlen(ARN)) == 0 &&
                      strncmp(resource + strlen(ARN), evaluation->bucket, bucket_size) == 0;
        const char *rest = inside ? resource + strlen(ARN) + bucket_size : NULL;
        if (rest == NULL || (*rest != '\0' && *rest != '/'))
            return malformed(evaluation, "A Resource must be " ARN "BUCKET or " ARN
                                         "BUCKET/PREFIX*, with this bucket's name.");
        if (*rest == '/' && !match(evaluation, rest + 1, true, &object_matched))
            return false;
        has_objects |= *rest == '/';
        has_bucket |= *rest == '\0';
    }
    if (!((actions & on_objects) && has_objects) && !((actions & ~on_objects) && has_bucket))
        return malformed(evaluation, "s3:GetObject applies to " ARN "BUCKET/PREFIX*, and the other "
                                     "actions to " ARN "BUCKET.");
    *ret_matched = evaluation->action == S3_POLICY_GET_OBJECT ? object_matched : has_bucket;
    return true;
}

static bool match_condition(struct evaluation *evaluation, json_t *condition, unsigned actions,
                            bool *ret_matched)
{
    json_t *like = json_object_get(condition, "StringLike");
    json_t *test = like ? like : json_object_get(condition, "StringEquals");
    json_t *prefixes = json_object_get(test, "s3:prefix");
    if (actions != 1U << S3_POLICY_LIST_BUCKET || json_object_size(condition) != 1 ||
        json_object_size(test) != 1 || !is_text_list(prefixes))
        return unsupported(evaluation, "The only Condition is StringLike or StringEquals on "
                                       "s3:prefix, in a statement for s3:ListBucket alone.");
    for (size_t i = 0; i < list_size(prefixes); i++)
        if (!match(evaluation, json_string_value(list_get(prefixes, i)), like != NULL, ret_matched))
            return false;
    return true;
}

static bool evaluate_statement(struct evaluation *evaluation, json_t *statement)
{
    static const char *const known[] = {"Sid",    "Effect",   "Principal",
                                        "Action", "Resource", "Condition"};
    json_t *effect = json_object_get(statement, "Effect");
    json_t *principal = json_object_get(statement, "Principal");
    json_t *condition = json_object_get(statement, "Condition");
    if (!is_text(effect, "Allow") && !is_text(effect, "Deny"))
        return malformed(evaluation, "Each statement needs an Effect.");
    if (is_text(effect, "Deny") || !has_only(statement, known, ARRAY_COUNT(known)))
        return unsupported(evaluation, "A statement can only have the Effect Allow, with Sid, "
                                       "Principal, Action, Resource and Condition.");
    if (principal == NULL)
        return malformed(evaluation, "Each statement needs a Principal.");
    if (!is_everybody(principal))
        return unsupported(evaluation, "The only Principal is *; to limit an access key, use "
                                       "toystore key add --below.");
    unsigned actions = 0;
    bool resource = false, holds = condition == NULL;
    if (!read_actions(evaluation, json_object_get(statement, "Action"), &actions) ||
        !match_resources(evaluation, json_object_get(statement, "Resource"), actions, &resource) ||
        (condition && !match_condition(evaluation, condition, actions, &holds)))
        return false;
    evaluation->allowed |= (actions & 1U << evaluation->action) && resource && holds;
    return true;
}

static bool evaluate_document(struct evaluation *evaluation, json_t *document)
{
    static const char *const known[] = {"Version", "Id", "Statement"};
    json_t *statements = json_object_get(document, "Statement");
    json_t *version = json_object_get(document, "Version");
    if (list_size(statements) == 0 || !has_only(document, known, ARRAY_COUNT(known)))
        return malformed(evaluation, "A policy is a JSON object with Version and Statement.");
    if (version && !is_text(version, "2012-10-17") && !is_text(version, "2008-10-17"))
        return malformed(evaluation, "The policy's Version must be 2012-10-17.");
    for (size_t i = 0; i < list_size(statements); i++)
        if (!evaluate_statement(evaluation, list_get(statements, i)))
            return false;
    return true;
}

static bool evaluate(struct evaluation *evaluation, struct slice policy)
{
    if (policy.size == 0 || policy.size > S3_POLICY_SIZE_MAX)
        return malformed(evaluation, "A policy is a JSON object of at most 20 KiB.");
    json_t *document =
        json_loadb((const char *)policy.data, policy.size, JSON_REJECT_DUPLICATES, NULL);
    bool valid = evaluate_document(evaluation, document);
    json_decref(document);
    return valid;
}

enum s3_error s3_policy_check(struct slice policy, const char *bucket, const char **ret_why)
{
    struct evaluation evaluation = {.bucket = bucket, .name = ""};
    evaluate(&evaluation, policy);
    *ret_why = evaluation.why;
    return evaluation.error;
}

bool s3_policy_allows(struct slice policy, const char *bucket, enum s3_policy_action action,
                      const char *name)
{
    struct evaluation evaluation = {.bucket = bucket, .name = name, .action = action};
    return evaluate(&evaluation, policy) && evaluation.allowed;
}
