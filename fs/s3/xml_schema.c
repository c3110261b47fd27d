/* The schemas of request documents, and the check against them; see xml_schema.h. They list every
 * element of the S3 model in botocore 1.43.107, and what MinIO's clients add. */
#include "s3/xml_schema.h"

#include "s3/request_headers.h"

#include <stdio.h>
#include <stdlib.h>

/* The schema of one XML element. A list of them ends with an entry without a name. */
struct shape {
    const char *name;
    const struct shape *children; /* the allowed child elements; NULL: the element has text */
    bool repeats;
    /* For a feature that toystore lacks: the remedy, or "". The element is then refused, unless it
     * has one of `values`, which ask for nothing. */
    const char *missing;
    const char *values; /* the accepted texts, separated by spaces; NULL: any text */
};
#define CHILDREN(...) .children = ((const struct shape[]){__VA_ARGS__, {0}})
#define TEXT(text)    {.name = (text)}

/* ---- the schemas ---- */

/* clang-format off */
static const struct shape versioning[] = {
    {"VersioningConfiguration", CHILDREN(
        TEXT("Status"),
        {"MfaDelete", .missing = "", .values = "Disabled"},
        {"MFADelete", .missing = "", .values = "Disabled"}, /* of MinIO's SDKs */
        {"ExcludeFolders", .missing = "", .values = "false"},
        {"ExcludedPrefixes", .missing = ""})},
    {0}};

static const char no_event_hold[] = "; use a retention or a legal hold";
static const struct shape lock_configuration[] = {
    {"ObjectLockConfiguration", CHILDREN(
        TEXT("ObjectLockEnabled"),
        {"Rule", CHILDREN(
            {"DefaultRetention", CHILDREN(
                TEXT("Mode"), TEXT("Days"), TEXT("Years"),
                {"DefaultEventHold", .missing = no_event_hold})})})},
    {0}};

/* Even EventHold OFF is refused: without it, the rest could be a request to end the retention. */
static const struct shape retention[] = {
    {"Retention", CHILDREN(
        TEXT("Mode"), TEXT("RetainUntilDate"),
        {"EventHold", .missing = no_event_hold},
        {"EventHoldDuration", .missing = no_event_hold})},
    {0}};

static const struct shape legal_hold[] = {{"LegalHold", CHILDREN(TEXT("Status"))}, {0}};

static const struct shape tag[] = {TEXT("Key"), TEXT("Value"), {0}};
static const struct shape tagging[] = {
    {"Tagging", CHILDREN({"TagSet", CHILDREN({"Tag", .children = tag, .repeats = true})})},
    {0}};

/* Stored rules are read with this schema too, so it must admit whatever a release has stored. */
#define CONDITIONS \
    TEXT("Prefix"), TEXT("ObjectSizeGreaterThan"), TEXT("ObjectSizeLessThan"), \
    {"Tag", .children = tag, .repeats = true}
static const char no_transition[] = "; see toystore class";
static const char no_extension[] =
    "; use NoncurrentVersionExpiration and ExpiredObjectDeleteMarker";
static const struct shape rules[] = {
    {"Rule", .repeats = true, CHILDREN(
        TEXT("ID"), TEXT("Status"), TEXT("Prefix"),
        {"Filter", CHILDREN(CONDITIONS, {"And", CHILDREN(CONDITIONS)})},
        {"Expiration", CHILDREN(
            TEXT("Days"), TEXT("Date"), TEXT("ExpiredObjectDeleteMarker"),
            {"ExpiredObjectAllVersions", .missing = no_extension})},
        {"NoncurrentVersionExpiration", CHILDREN(
            TEXT("NoncurrentDays"), TEXT("NewerNoncurrentVersions"))},
        {"AbortIncompleteMultipartUpload", CHILDREN(TEXT("DaysAfterInitiation"))},
        {"Transition", .missing = no_transition},
        {"NoncurrentVersionTransition", .missing = no_transition},
        {"DelMarkerExpiration", .missing = no_extension},
        {"AllVersionsExpiration", .missing = no_extension})},
    TEXT("ExpiryUpdatedAt"), /* mc ilm import sends the date of MinIO's last change */
    {0}};
static const struct shape lifecycle[] = {
    {"LifecycleConfiguration", .children = rules},
    {"BucketLifecycleConfiguration", .children = rules}, /* of some SDKs */
    {0}};

static const char no_grant[] = "; the only ACLs are private and public-read";
static const struct shape acl[] = {
    {"AccessControlPolicy", CHILDREN(
        {"Owner", CHILDREN(TEXT("ID"), TEXT("DisplayName"))},
        {"AccessControlList", CHILDREN(
            {"Grant", .repeats = true, CHILDREN(
                TEXT("Permission"),
                {"Grantee", CHILDREN(
                    TEXT("ID"), TEXT("DisplayName"), TEXT("URI"),
                    TEXT("Type"), /* some SDKs repeat the attribute xsi:type as an element */
                    {"EmailAddress", .missing = no_grant})})})})},
    {0}};

static const struct shape cors[] = {
    {"CORSConfiguration", CHILDREN(
        {"CORSRule", .repeats = true, CHILDREN(
            TEXT("ID"), TEXT("MaxAgeSeconds"),
            {"AllowedOrigin", .repeats = true}, {"AllowedMethod", .repeats = true},
            {"AllowedHeader", .repeats = true}, {"ExposeHeader", .repeats = true})})},
    {0}};

static const struct shape new_bucket[] = {
    {"CreateBucketConfiguration", CHILDREN(
        TEXT("LocationConstraint"),
        {"Location", .missing = ""},
        {"Bucket", .missing = ""},
        {"Tags", .missing = "; use PutBucketTagging"})},
    {0}};

static const struct shape deletion[] = {
    {"Delete", CHILDREN(
        {"Quiet", .values = "true false True False"},
        {"Object", .repeats = true, CHILDREN(
            TEXT("Key"), TEXT("VersionId"),
            TEXT("ETag"), TEXT("Size"), TEXT("LastModifiedTime"))})},
    {0}};

/* MinIO's SDK for Java can repeat Size and LastModified from ListParts. They ask for nothing,
 * because the ETag identifies the part. */
static const char no_checksum[] = "; use CRC32, CRC32C, CRC64NVME, SHA1 or SHA256";
static const struct shape completion[] = {
    {"CompleteMultipartUpload", CHILDREN(
        {"Part", .repeats = true, CHILDREN(
            TEXT("PartNumber"), TEXT("ETag"), TEXT("Size"), TEXT("LastModified"),
            TEXT("ChecksumCRC32"), TEXT("ChecksumCRC32C"), TEXT("ChecksumCRC64NVME"),
            TEXT("ChecksumSHA1"), TEXT("ChecksumSHA256"),
            {"ChecksumMD5", .missing = no_checksum},
            {"ChecksumSHA512", .missing = no_checksum},
            {"ChecksumXXHASH3", .missing = no_checksum},
            {"ChecksumXXHASH64", .missing = no_checksum},
            {"ChecksumXXHASH128", .missing = no_checksum})})},
    {0}};
/* clang-format on */

/* The root elements that each operation takes. */
static const struct shape *const schemas[S3_OPERATION_UNKNOWN] = {
    [S3_COMPLETE_MULTIPART_UPLOAD] = completion,
    [S3_CREATE_BUCKET] = new_bucket,
    [S3_DELETE_OBJECTS] = deletion,
    [S3_PUT_BUCKET_ACL] = acl,
    [S3_PUT_BUCKET_CORS] = cors,
    [S3_PUT_BUCKET_LIFECYCLE] = lifecycle,
    [S3_PUT_BUCKET_TAGGING] = tagging,
    [S3_PUT_BUCKET_VERSIONING] = versioning,
    [S3_PUT_OBJECT_ACL] = acl,
    [S3_PUT_OBJECT_LEGAL_HOLD] = legal_hold,
    [S3_PUT_OBJECT_LOCK_CONFIGURATION] = lock_configuration,
    [S3_PUT_OBJECT_RETENTION] = retention,
    [S3_PUT_OBJECT_TAGGING] = tagging};

/* ---- the check ---- */

/* The children of one element, while they are being checked. */
struct level {
    const char *parent;
    const struct shape *shapes;
    const struct s3_element *next;
    uint64_t seen; /* one bit for each of `shapes` */
};

static bool has_listed_value(const struct shape *shape, const struct s3_element *element)
{
    struct slice value;
    for (const char *rest = shape->values; rest && s3_list_next(&rest, ' ', &value);)
        if (slice_equal(value, slice_str(element->text)))
            return true;
    return false;
}

/* Validates the next child element. Returns its schema, or sets *refusal and returns NULL. */
static const struct shape *level_admit(struct level *level, struct s3_xml_refusal *refusal)
{
    const struct s3_element *element = level->next;
    const struct shape *shape = level->shapes;
    while (shape->name && strcmp(shape->name, element->name) != 0)
        shape++;
    uint64_t bit = UINT64_C(1) << (shape - level->shapes);
    const char *fault = NULL;
    if (shape->missing && !has_listed_value(shape, element)) {
        refusal->error = S3_NOT_IMPLEMENTED;
        snprintf(refusal->why, sizeof refusal->why, "toystore does not support %s in %s%s.",
                 shape->name, level->parent, shape->missing);
        return NULL;
    }
    if (shape->name == NULL)
        fault = "is unknown or misplaced";
    else if ((level->seen & bit) && !shape->repeats)
        fault = "is given twice";
    else if (shape->children && !s3_xml_is_blank(slice_str(element->text)))
        fault = "has text instead of elements";
    else if (!shape->children && element->child)
        fault = "has elements instead of text";
    else if (shape->values && !has_listed_value(shape, element))
        fault = "has an unknown value";
    level->seen |= bit;
    if (fault == NULL)
        return shape;
    snprintf(refusal->why, sizeof refusal->why, "The element %.64s in %s %s.", element->name,
             level->parent, fault);
    return NULL;
}

static bool conforms(const struct s3_element *root, const struct shape *roots,
                     struct s3_xml_refusal *refusal)
{
    struct level levels[S3_XML_DEPTH_MAX] = {{"the document", roots, root, 0}};
    for (size_t depth = 1; depth > 0;) {
        struct level *level = &levels[depth - 1];
        const struct s3_element *element = level->next;
        if (element == NULL) {
            depth--;
            continue;
        }
        const struct shape *shape = level_admit(level, refusal);
        if (shape == NULL)
            return false;
        level->next = element->next;
        if (element->child)
            levels[depth++] = (struct level){shape->name, shape->children, element->child, 0};
    }
    return true;
}

struct s3_element *s3_xml_read(enum s3_operation operation, struct slice text,
                               struct s3_xml_refusal *ret_refusal)
{
    assert(operation < S3_OPERATION_UNKNOWN && schemas[operation]);
    struct s3_element *root = s3_xml_parse(text);
    ret_refusal->error = S3_MALFORMED_XML;
    if (root == NULL) {
        snprintf(ret_refusal->why, sizeof ret_refusal->why,
                 "The document must be a %s in well-formed XML, without a DOCTYPE, and without "
                 "text between its elements.",
                 schemas[operation]->name);
    } else if (conforms(root, schemas[operation], ret_refusal)) {
        ret_refusal->error = S3_OK;
        return root;
    }
    free(root);
    return NULL;
}
