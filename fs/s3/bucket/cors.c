/* CORS: a bucket's rules, preflight requests, and the Access-Control headers of other responses. */
#include "s3/bucket/cors_rules.h"
#include "s3/bucket/settings.h"

#include <stdlib.h>

/* Returns the stored rules, to be freed with free(), or NULL if there are no valid ones. */
static struct s3_element *rules_load(const struct s3_request *request)
{
    struct slice stored = s3_setting(request, S3_SETTING_CORS);
    struct s3_element *document = stored.size > 0 ? s3_xml_parse(stored) : NULL;
    const char *why;
    if (s3_cors_check(document, &why) == S3_OK)
        return document;
    free(document);
    return NULL;
}

void s3_get_bucket_cors(struct s3_request *request)
{
    struct s3_element *document = rules_load(request);
    struct s3_xml xml;
    if (document == NULL) {
        s3_fail(request, S3_NO_SUCH_CORS);
        return;
    }
    s3_cors_write(document, &xml);
    s3_reply_xml(request, 200, &xml);
    free(document);
}

void s3_put_bucket_cors(struct s3_request *request)
{
    const char *why;
    enum s3_error error = s3_cors_check(request->document, &why);
    struct s3_xml xml;
    if (error != S3_OK) {
        s3_fail_with(request, error, "%s", why);
        return;
    }
    s3_cors_write(request->document, &xml);
    s3_setting_store(request, S3_SETTING_CORS, s3_xml_finish(&xml), 200);
    s3_xml_free(&xml);
}

void s3_delete_bucket_cors(struct s3_request *request)
{
    s3_setting_store(request, S3_SETTING_CORS, slice_of(NULL, 0), 204);
}

/* Adds a header that lists the rule's elements with this name, if it has any. */
static void add_list(struct s3_request *request, const char *header, const struct s3_element *rule,
                     const char *name)
{
    struct buf list = {0};
    for (const struct s3_element *part = rule->child; part; part = part->next) {
        if (strcmp(part->name, name) != 0)
            continue;
        buf_append(&list, ", ", list.size > 0 ? 2 : 0);
        buf_append(&list, part->text, strlen(part->text));
    }
    if (list.size > 0)
        s3_reply_header(request, header, s3_string(request, buf_slice(&list)));
    buf_free(&list);
}

/* Adds the Access-Control-* response headers of the first CORS rule that allows the request's
 * origin, `method` and `headers`. Returns false if no rule allows the request. */
static bool add_headers(struct s3_request *request, const char *method, const char *headers)
{
    const char *origin = s3_header(request, "origin");
    struct s3_element *document = origin ? rules_load(request) : NULL;
    if (document == NULL)
        return false;
    struct s3_cors_match match = s3_cors_find(document, origin, method, headers);
    s3_reply_header(request, "Vary",
                    "Origin, Access-Control-Request-Headers, Access-Control-Request-Method");
    if (match.rule) {
        const char *age = s3_xml_child_text(match.rule, "MaxAgeSeconds");
        s3_reply_header(request, "Access-Control-Allow-Origin", match.any_origin ? "*" : origin);
        if (!match.any_origin)
            s3_reply_header(request, "Access-Control-Allow-Credentials", "true");
        if (*headers)
            s3_reply_header(request, "Access-Control-Allow-Headers", headers);
        if (age)
            s3_reply_header(request, "Access-Control-Max-Age", age);
        add_list(request, "Access-Control-Allow-Methods", match.rule, "AllowedMethod");
        add_list(request, "Access-Control-Expose-Headers", match.rule, "ExposeHeader");
    }
    bool allowed = match.rule != NULL;
    free(document);
    return allowed;
}

void s3_cors_add_headers(struct s3_request *request)
{
    static const char *const names[] = {
        [S3_GET] = "GET",       [S3_HEAD] = "HEAD", [S3_PUT] = "PUT",      [S3_POST] = "POST",
        [S3_DELETE] = "DELETE", [S3_OPTIONS] = "",  [S3_METHOD_OTHER] = ""};
    /* Like Amazon S3, honour this header outside a preflight too. Browsers do not send it there. */
    const char *method = s3_header(request, "access-control-request-method");
    add_headers(request, method ? method : names[request->method], "");
}

void s3_preflight_bucket(struct s3_request *request)
{
    const char *method = s3_header(request, "access-control-request-method");
    const char *headers = s3_header(request, "access-control-request-headers");
    if (method == NULL || s3_header(request, "origin") == NULL)
        s3_fail_with(request, S3_BAD_REQUEST,
                     "OPTIONS needs the headers Origin and Access-Control-Request-Method.");
    else if (add_headers(request, method, headers ? headers : ""))
        s3_reply(request, 200);
    else
        s3_fail(request, S3_ACCESS_FORBIDDEN);
}

void s3_preflight_object(struct s3_request *request)
{
    s3_preflight_bucket(request);
}
