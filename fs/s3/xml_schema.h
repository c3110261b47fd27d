/* xml_schema: the elements that the document of each operation may have. Pure.
 *
 * A document is honoured whole or refused: a dropped element could be a lock, a condition or a
 * filter. Every document of a request is therefore read through this module, and its handler must
 * act on each element that the schema admits. The handler checks values and required elements. */
#ifndef TOYSTORE_FS_S3_XML_SCHEMA_H
#define TOYSTORE_FS_S3_XML_SCHEMA_H

#include "s3/errors.h"
#include "s3/operations.h"
#include "s3/xml.h"

struct s3_xml_refusal {
    enum s3_error error;
    char why[320];
};

/* Parses `text` like s3_xml_parse(), as the document of `operation`, which must have a schema.
 * Returns NULL, and sets *ret_refusal, to:
 *
 *   S3_NOT_IMPLEMENTED  for an element of Amazon S3 or MinIO that toystore lacks
 *   S3_MALFORMED_XML    for any other unknown, misplaced or repeated element, or misplaced text */
struct s3_element *s3_xml_read(enum s3_operation operation, struct slice text,
                               struct s3_xml_refusal *ret_refusal);

#endif
