/* The bytes as a document, and as a text in a document, which must then be well-formed. */
#include "pieces.h"

#include "s3/xml_schema.h"

#include <stdlib.h>

void fuzz_one(struct slice bytes)
{
    struct s3_xml xml;
    struct s3_element *root = s3_xml_parse(bytes);
    for (const struct s3_element *element = root; element;
         element = element->next ? element->next : element->child)
        assert(element->child == NULL || strlen(element->text) == 0);
    free(root);
    struct s3_xml_refusal refusal;
    root = s3_xml_read(S3_DELETE_OBJECTS, bytes, &refusal);
    assert(root ? strcmp(root->name, "Delete") == 0 : refusal.error != S3_OK && refusal.why[0]);
    free(root);
    s3_xml_begin(&xml, "Root");
    s3_xml_key(&xml, "Key", bytes, false);
    root = s3_xml_parse(s3_xml_finish(&xml));
    assert(root && root->child && root->child->child == NULL && root->child->next == NULL);
    assert(strlen(root->child->text) >= bytes.size);
    free(root);
    s3_xml_free(&xml);
}

void fuzz_example(struct prng *prng, struct buf *out)
{
    static const char *const starts[] = {"", S3_XML_DECLARATION, "<!DOCTYPE a [<!ENTITY e 'x'>]>"};
    static const char *const pieces[] = {"<Object><Key>a&amp;b</Key></Object>",
                                         "<s3:Quiet/>",
                                         "<![CDATA[<>]]>",
                                         "<!-- -->",
                                         "&#x10FFFF;",
                                         "\xc3\xbc\r\n"};
    ADD_ONE(prng, out, starts);
    add_text(out, "<Delete xmlns=\"x\">");
    for (uint64_t count = prng_below(prng, 8); count > 0; count--)
        ADD_ONE(prng, out, pieces);
    add_text(out, "</Delete>");
}
