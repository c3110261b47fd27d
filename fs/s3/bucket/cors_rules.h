/* CORS rules: the document CORSConfiguration, and the rule that applies to a request. */
#ifndef TOYSTORE_FS_S3_BUCKET_CORS_RULES_H
#define TOYSTORE_FS_S3_BUCKET_CORS_RULES_H

#include "s3/errors.h"
#include "s3/xml.h"

enum { S3_CORS_RULES_MAX = 100 };

/* Validates a CORSConfiguration document. Returns S3_OK, or an error with a static sentence in
 * *ret_why. `document` may be NULL, or a stored one that no schema has checked. The other functions
 * take only documents that have passed. */
enum s3_error s3_cors_check(const struct s3_element *document, const char **ret_why);
/* Starts a CORSConfiguration document in `xml`, and writes the rules of `document` into it. */
void s3_cors_write(const struct s3_element *document, struct s3_xml *xml);

struct s3_cors_match {
    const struct s3_element *rule; /* the first CORS rule that allows the request, or NULL */
    bool any_origin;               /* true if `rule` allows the request through the origin "*" */
};
/* Finds the first CORS rule that allows this origin, method and list of headers. `headers` is the
 * value of Access-Control-Request-Headers, or "". */
struct s3_cors_match s3_cors_find(const struct s3_element *document, const char *origin,
                                  const char *method, const char *headers);

#endif
