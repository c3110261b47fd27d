/* Public reading: bucket ACLs and policies, and the fixed answers about objects' ACLs.
 *
 * A bucket with the ACL public-read lets everybody list it and read all of its objects. Objects
 * have no ACL of their own, so a request that sets one succeeds only if that changes nothing. */
#include "s3/bucket/policy.h"
#include "s3/bucket/settings.h"
#include "s3/versions/versioning_and_object_lock.h"

#include <strings.h>

#define ALL_USERS "http://acs.amazonaws.com/groups/global/AllUsers"
#define GRANTEE   "xmlns:xsi=\"http://www.w3.org/2001/XMLSchema-instance\" xsi:type="

static bool acl_is_public(const struct s3_request *request)
{
    return slice_equal(s3_setting(request, S3_SETTING_ACL), slice_str(S3_PUBLIC_READ));
}

static bool is_public(const struct s3_request *request, enum s3_policy_action action,
                      const char *name)
{
    return acl_is_public(request) ||
           s3_policy_allows(s3_setting(request, S3_SETTING_POLICY), request->bucket, action, name);
}

/* Returns true if the query has a response-* parameter, which overrides a response header. With
 * these, an anonymous client could have a stored file served as a web page. */
static bool overrides_response(const struct s3_request *request)
{
    for (size_t i = 0; i < request->query_count; i++)
        if (strncmp(request->query[i].name, "response-", strlen("response-")) == 0)
            return true;
    return false;
}

bool s3_public_allows(const struct s3_request *request)
{
    const char *prefix = s3_query(request, "prefix");
    bool reads_history =
        request->operation == S3_LIST_OBJECT_VERSIONS || s3_query(request, "versionId") != NULL;
    if (reads_history && request->settings.versioning != BUCKET_UNVERSIONED)
        return false; /* a replaced or deleted version is not public */
    switch (request->operation) {
    case S3_GET_OBJECT:
    case S3_HEAD_OBJECT:
        return !overrides_response(request) &&
               is_public(request, S3_POLICY_GET_OBJECT, request->key);
    case S3_HEAD_BUCKET:
    case S3_LIST_OBJECTS:
    case S3_LIST_OBJECTS_V2:
    case S3_LIST_OBJECT_VERSIONS:
        return is_public(request, S3_POLICY_LIST_BUCKET, prefix ? prefix : "");
    case S3_GET_BUCKET_LOCATION:
        return is_public(request, S3_POLICY_GET_LOCATION, "");
    default:
        return false;
    }
}

/* ---- ACLs ---- */

/* Returns true if the bucket's settings already give the object the requested ACL: public-read if
 * `public`, and otherwise private. As in Amazon S3, a policy overrides an object's ACL, but a
 * bucket's ACL does not. */
static bool object_acl_holds(const struct s3_request *request, bool public)
{
    return public ? is_public(request, S3_POLICY_GET_OBJECT, request->key)
                  : !acl_is_public(request);
}

enum s3_error s3_object_acl_check(const struct s3_request *request)
{
    const char *acl = s3_header(request, "x-amz-acl");
    return acl == NULL || object_acl_holds(request, strcasecmp(acl, S3_PUBLIC_READ) == 0)
               ? S3_OK
               : S3_NOT_IMPLEMENTED;
}

static void reply_acl(struct s3_request *request)
{
    struct s3_xml xml;
    s3_xml_begin(&xml, "AccessControlPolicy");
    s3_write_owner(&xml);
    s3_xml_open(&xml, "AccessControlList");
    if (acl_is_public(request)) {
        s3_xml_open(&xml, "Grant");
        s3_xml_open_with(&xml, "Grantee", GRANTEE "\"Group\"");
        s3_xml_text(&xml, "URI", ALL_USERS);
        s3_xml_close(&xml);
        s3_xml_text(&xml, "Permission", "READ");
        s3_xml_close(&xml);
    }
    s3_xml_open(&xml, "Grant");
    s3_xml_open_with(&xml, "Grantee", GRANTEE "\"CanonicalUser\"");
    s3_xml_text(&xml, "ID", S3_OWNER);
    s3_xml_text(&xml, "DisplayName", S3_OWNER);
    s3_xml_close(&xml);
    s3_xml_text(&xml, "Permission", "FULL_CONTROL");
    s3_reply_xml(request, 200, &xml);
}

static bool child_is(const struct s3_element *parent, const char *name, const char *text)
{
    const char *found = s3_xml_child_text(parent, name);
    return found && strcmp(found, text) == 0;
}

/* Returns true if the Grantee names either a user or a group, as its type says. */
static bool is_one_grantee(const struct s3_element *grantee)
{
    bool is_user = s3_xml_child(grantee, "ID") != NULL;
    return is_user != (s3_xml_child(grantee, "URI") != NULL) &&
           (grantee->type[0] == '\0' ||
            strcmp(grantee->type, is_user ? "CanonicalUser" : "Group") == 0);
}

static enum s3_error read_acl_document(const struct s3_element *document, bool *ret_public)
{
    const struct s3_element *list = s3_xml_child(document, "AccessControlList");
    const struct s3_element *owner = s3_xml_child(document, "Owner");
    bool owner_granted = false;
    if (list == NULL)
        return S3_MALFORMED_ACL;
    for (const struct s3_element *grant = list->child; grant; grant = grant->next) {
        const struct s3_element *grantee = s3_xml_child(grant, "Grantee");
        if (!is_one_grantee(grantee) || s3_xml_child(grant, "Permission") == NULL)
            return S3_MALFORMED_ACL;
        if (child_is(grantee, "ID", S3_OWNER) && child_is(grant, "Permission", "FULL_CONTROL"))
            owner_granted = true;
        else if (child_is(grantee, "URI", ALL_USERS) && child_is(grant, "Permission", "READ"))
            *ret_public = true;
        else
            return S3_NOT_IMPLEMENTED;
    }
    return owner_granted && (owner == NULL || child_is(owner, "ID", S3_OWNER)) ? S3_OK
                                                                               : S3_NOT_IMPLEMENTED;
}

/* Reads the requested ACL from x-amz-acl or the XML body, and sets *ret_public if it is
 * public-read. Fails the request and returns false if the ACL is invalid or unsupported. */
static bool read_acl(struct s3_request *request, bool *ret_public)
{
    const char *canned = s3_header(request, "x-amz-acl");
    if ((canned == NULL) == (request->document == NULL)) {
        s3_fail_with(request, S3_INVALID_REQUEST, "Send either x-amz-acl or an ACL document.");
        return false;
    }
    *ret_public = canned && strcasecmp(canned, S3_PUBLIC_READ) == 0;
    enum s3_error error = canned ? S3_OK : read_acl_document(request->document, ret_public);
    if (error == S3_NOT_IMPLEMENTED)
        s3_fail_with(request, error, "The only ACLs are private and public-read.");
    else if (error != S3_OK)
        s3_fail(request, error);
    return error == S3_OK;
}

void s3_get_bucket_acl(struct s3_request *request)
{
    reply_acl(request);
}

void s3_put_bucket_acl(struct s3_request *request)
{
    bool public;
    if (read_acl(request, &public))
        s3_setting_store(request, S3_SETTING_ACL, slice_str(public ? S3_PUBLIC_READ : ""), 200);
}

static void object_acl_on_inspected(void *arg, const struct vfs_result *result)
{
    struct s3_request *request = arg;
    struct s3_object_info info;
    int error = s3_object_find(result, request->key, &info);
    if (error == -ENOENT)
        s3_fail(request, S3_NO_SUCH_KEY);
    else if (error < 0)
        s3_fail_vfs(request, result);
    else if (request->method == S3_GET)
        reply_acl(request);
    else
        s3_reply(request, 200);
}

void s3_get_object_acl(struct s3_request *request)
{
    s3_object_inspect(request, VERSIONS_INSPECT, object_acl_on_inspected, request);
}

void s3_put_object_acl(struct s3_request *request)
{
    bool public;
    if (!read_acl(request, &public))
        return;
    if (object_acl_holds(request, public))
        s3_get_object_acl(request);
    else
        s3_fail_with(request, S3_NOT_IMPLEMENTED,
                     "Objects have no ACLs of their own; set the bucket's ACL or policy.");
}

/* ---- policies ---- */

void s3_get_bucket_policy(struct s3_request *request)
{
    struct slice policy = s3_setting(request, S3_SETTING_POLICY);
    if (policy.size == 0)
        s3_fail(request, S3_NO_SUCH_BUCKET_POLICY);
    else
        s3_reply_bytes(request, 200, "application/json", policy);
}

void s3_put_bucket_policy(struct s3_request *request)
{
    const char *why;
    enum s3_error error = s3_policy_check(request->body, request->bucket, &why);
    if (error != S3_OK)
        s3_fail_with(request, error, "%s", why);
    else
        s3_setting_store(request, S3_SETTING_POLICY, request->body, 204);
}

void s3_delete_bucket_policy(struct s3_request *request)
{
    s3_setting_store(request, S3_SETTING_POLICY, slice_of(NULL, 0), 204);
}
