/* operations: the S3 operations, and the columns of their table, operations.def. */
#ifndef TOYSTORE_FS_S3_OPERATIONS_H
#define TOYSTORE_FS_S3_OPERATIONS_H

enum s3_operation {
#define S3_OPERATION(id, ...) S3_##id,
#include "s3/operations.def"
#undef S3_OPERATION
    S3_OPERATION_UNKNOWN /* also the number of operations */
};

enum s3_method { S3_GET, S3_HEAD, S3_PUT, S3_POST, S3_DELETE, S3_OPTIONS, S3_METHOD_OTHER };

/* What the URL names. */
enum s3_target { S3_ON_SERVICE, S3_ON_BUCKET, S3_ON_OBJECT, S3_ON_HEALTH };
#define S3_HEALTH_PATH "/minio/health/"

/* The rights that the server checks before the handler starts. */
enum s3_needs {
    S3_NEEDS_NOTHING,     /* the server checks no right; the handler decides */
    S3_NEEDS_IDENTITY,    /* any access key; the handler filters with s3_sees_bucket() */
    S3_NEEDS_BUCKET,      /* the access key must cover some part of the bucket (s3_sees_bucket()) */
    S3_NEEDS_BUCKET_READ, /* the right to read the whole bucket */
    S3_NEEDS_BUCKET_WRITE, /* the right to write the whole bucket */
    /* An access key that is not read-only and covers some part of the bucket; the handler checks
     * each object key. */
    S3_NEEDS_SOME_WRITE,
    S3_NEEDS_PREFIX, /* the right to read every key that starts with the parameter "prefix" */
    S3_NEEDS_OBJECT_READ,
    /* The right to create the object; if it exists, the writer also checks s3_may_replace(). */
    S3_NEEDS_OBJECT_CREATE,
    S3_NEEDS_OBJECT_WRITE
};

enum { S3_DOCUMENT_MAX = 1 << 20 };

enum s3_body {
    S3_BODY_NONE,        /* a body is refused */
    S3_BODY_XML,         /* XML of up to S3_DOCUMENT_MAX bytes, parsed into request->document */
    S3_BODY_XML_OR_NONE, /* like S3_BODY_XML, but the body may be empty */
    S3_BODY_TEXT,        /* text of up to S3_DOCUMENT_MAX bytes, in request->body */
    S3_BODY_STREAM       /* up to S3_BODY_MAX bytes, which the handler reads with s3_body_read() */
};

enum {
    S3_NO_LOOKUP = 1, /* the bucket is not looked up, and need not exist */
    /* The bucket's extended attributes are read into request->bucket_xattrs. */
    S3_BUCKET_XATTRS = 2,
    S3_COPY_SOURCE = 4, /* the operation is chosen if the header x-amz-copy-source is present */
    /* x-amz-checksum-* describes the finished object, not the body, and is left to the handler. */
    S3_OBJECT_CHECKSUM = 8,
    /* The headers describe a new object, a new bucket or an ACL, so unsupported headers for ACL
     * grants, object lock and the like are refused, not ignored. */
    S3_DESCRIBES = 256,
    S3_LONG_LIST = 512 /* the XML body may have up to S3_XML_MAX bytes */
};

#endif
