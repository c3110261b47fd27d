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
    S3_NEEDS_NOTHING,      /* the handler decides */
    S3_NEEDS_IDENTITY,     /* any access key; the handler filters with s3_sees_bucket() */
    S3_NEEDS_BUCKET,       /* s3_sees_bucket() */
    S3_NEEDS_BUCKET_READ,  /* s3_allows() for the whole bucket */
    S3_NEEDS_BUCKET_WRITE, /* likewise */
    S3_NEEDS_SOME_WRITE,   /* s3_sees_bucket() and not read-only; the handler checks each key */
    S3_NEEDS_PREFIX,       /* may read every key that starts with the parameter "prefix" */
    S3_NEEDS_OBJECT_READ,
    S3_NEEDS_OBJECT_CREATE, /* the writer checks s3_may_replace() if the object exists */
    S3_NEEDS_OBJECT_WRITE
};

enum { S3_DOCUMENT_MAX = 1 << 20 };

enum s3_body {
    S3_BODY_NONE,        /* a body is refused */
    S3_BODY_XML,         /* up to S3_DOCUMENT_MAX bytes, parsed into `document` */
    S3_BODY_XML_OR_NONE, /* likewise, but may be empty */
    S3_BODY_TEXT,        /* up to S3_DOCUMENT_MAX bytes, in `body` */
    S3_BODY_STREAM       /* up to S3_BODY_MAX bytes, through s3_body_read() */
};

enum {
    S3_NO_LOOKUP = 1,     /* the bucket is not looked up, and need not exist */
    S3_BUCKET_XATTRS = 2, /* the handler needs `bucket_xattrs` */
    S3_COPY_SOURCE = 4,   /* chosen if x-amz-copy-source is present */
    /* x-amz-checksum-* describes the finished object, not the body, and is left to the handler. */
    S3_OBJECT_CHECKSUM = 8,
    /* The headers describe a new object, a new bucket or an ACL, so grants and locks count. */
    S3_DESCRIBES = 256,
    S3_LONG_LIST = 512 /* the document may have S3_XML_MAX bytes */
};

#endif
