/* xml: reads the small documents of S3 requests, and writes those of responses. */
#ifndef TOYSTORE_FS_S3_XML_H
#define TOYSTORE_FS_S3_XML_H

#include "base/buf.h"

/* There is room for 10,000 parts with every kind of checksum, and for 1,000 keys of 1,024 bytes
 * that are all escaped. */
enum { S3_XML_MAX = 7 << 20, S3_XML_DEPTH_MAX = 16, S3_XML_ELEMENTS_MAX = 1 << 17 };

/* ---- reading ---- */

struct s3_element {
    const char *name; /* the element's name, without a namespace prefix */
    const char *type; /* the attribute xsi:type, or ""; other attributes are dropped */
    /* The element's text in UTF-8, not trimmed; "" if it is empty or has children. */
    const char *text;
    const struct s3_element *child, *next;
};

/* Parses an XML document into a tree. Returns the root element, to be freed with free(), or NULL if
 * the document is malformed, has a DOCTYPE or text beside elements, or exceeds a limit above. Read
 * the document of a request with s3_xml_read() instead (xml_schema.h). */
struct s3_element *s3_xml_parse(struct slice document);
/* Returns the first child of `parent` with this name, or NULL. `parent` may be NULL. */
const struct s3_element *s3_xml_child(const struct s3_element *parent, const char *name);
/* Returns the text of the first child of `parent` with this name, or NULL. */
const char *s3_xml_child_text(const struct s3_element *parent, const char *name);
bool s3_xml_is_blank(struct slice text);

/* ---- writing ---- */

#define S3_XML_DECLARATION "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n"

/* An XML document that is being written. Element names are not copied or escaped. */
struct s3_xml {
    struct buf text;
    const char *open[S3_XML_DEPTH_MAX];
    unsigned depth;
};

/* Initialises `xml` with the XML declaration and opens the root, in the S3 namespace. */
void s3_xml_begin(struct s3_xml *xml, const char *root);
/* Initialises `xml` with only the XML declaration, and no root element. */
void s3_xml_begin_plain(struct s3_xml *xml);
void s3_xml_open(struct s3_xml *xml, const char *name);
void s3_xml_open_with(struct s3_xml *xml, const char *name, const char *literal_attributes);
void s3_xml_close(struct s3_xml *xml);
/* Appends escaped text to the open element. What XML 1.0 cannot hold (invalid UTF-8, and control
 * characters other than tab, CR and LF) becomes U+FFFD, so the document is always well-formed. */
void s3_xml_content(struct s3_xml *xml, struct slice text);

/* Writes the whole element `name`, with `text` escaped as its content. */
void s3_xml_text(struct s3_xml *xml, const char *name, const char *text);
/* Writes the element `name` with an object key. With `url_encoded`, as for encoding-type=url, the
 * key is percent-encoded, except for "/". */
void s3_xml_key(struct s3_xml *xml, const char *name, struct slice key, bool url_encoded);
void s3_xml_number(struct s3_xml *xml, const char *name, uint64_t number);
void s3_xml_bool(struct s3_xml *xml, const char *name, bool value);
/* Writes the element `name` with a time like 2026-01-02T03:04:05.000Z. The time is in whole
 * seconds, so that it equals Last-Modified. */
void s3_xml_time(struct s3_xml *xml, const char *name, int64_t seconds);
void s3_xml_time_ms(struct s3_xml *xml, const char *name, int64_t seconds, unsigned ms);

/* Closes all open elements. Returns the finished document, which is valid until s3_xml_free(). */
struct slice s3_xml_finish(struct s3_xml *xml);
void s3_xml_free(struct s3_xml *xml);

#endif
