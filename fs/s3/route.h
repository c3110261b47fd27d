/* route: finds the operation, bucket and key of a request, and refuses whatever the operation does
 * not implement. All functions return false after s3_refuse(). */
#ifndef TOYSTORE_FS_S3_ROUTE_H
#define TOYSTORE_FS_S3_ROUTE_H

#include "s3/request_headers.h"

/* A row of operations.def. */
struct s3_route {
    const char *name;
    enum s3_method method;
    enum s3_target target;
    const char *selector;
    enum s3_needs needs;
    enum s3_body body;
    unsigned flags;
    const char *parameters, *headers;
};
/* Returns the operation's row of operations.def. Not for S3_OPERATION_UNKNOWN. */
const struct s3_route *s3_route_of(enum s3_operation operation);
enum s3_operation s3_route_named(const char *name);

/* Sets the method, bucket, key, query, headers and operation of `request`, without validating them,
 * so that the signature can be checked first. `domain` is that of --s3-domain, or NULL. */
void s3_route_find(struct s3_head *head, const char *domain, struct s3_request *request);
/* Checks that the bucket name and key are valid and that the operation, its parameters and its
 * headers are supported. Also sets the copy source. */
bool s3_route_check(struct s3_head *head, struct s3_request *request);
/* Whether the query parameter `name` stands for a header. Presigned URLs carry x-amz-* headers in
 * the query; those for SigV2 also Content-Type and Content-MD5. */
bool s3_stands_for_header(const char *name);

/* Refuses the request if a query parameter asks for a feature that the operation lacks. Otherwise
 * removes the parameters that the operation does not use (unsupported_parameters.c). */
bool s3_tolerate_parameters(struct s3_head *head, struct s3_request *request);
/* Like s3_tolerate_parameters(), for the request's headers. */
bool s3_tolerate_headers(struct s3_head *head, struct s3_request *request,
                         enum s3_operation operation);
/* Whether a parameter with this name selects an operation, a version or a part in Amazon S3. */
bool s3_is_subresource(const char *name);

/* Whether the request's access key has the rights that the operation needs, apart from the right to
 * read a copy source (access_rights.c). */
bool s3_rights_suffice(const struct s3_request *request);

#endif
