/* Parses a document with expat. Elements and texts are first collected with offsets, because their
 * buffers grow, and then moved into one allocation. A DOCTYPE is refused, so no entity is ever
 * defined. */
#include "s3/xml.h"

#include <expat.h>

struct collected {
    size_t name, type, text; /* offsets in `strings`; 0 is the empty string */
    size_t child, next;      /* indices; 0, which is the root, means none */
    size_t last_child;
};

struct reader {
    XML_Parser parser;
    struct buf elements; /* struct collected */
    struct buf strings;
    struct buf text; /* since the latest tag */
    size_t open[S3_XML_DEPTH_MAX];
    unsigned depth;
    bool refused; /* expat may still call handlers after it was stopped */
};

static size_t element_count(const struct reader *reader)
{
    return reader->elements.size / sizeof(struct collected);
}

static struct collected *element_at(const struct reader *reader, size_t index)
{
    return (struct collected *)(void *)reader->elements.blob->data + index;
}

static size_t add_string(struct reader *reader, struct slice text)
{
    size_t offset = reader->strings.size;
    buf_append(&reader->strings, text.data, text.size);
    buf_append(&reader->strings, "", 1);
    return offset;
}

static void refuse(struct reader *reader)
{
    reader->refused = true;
    XML_StopParser(reader->parser, XML_FALSE);
}

bool s3_xml_is_blank(struct slice text)
{
    for (size_t i = 0; i < text.size; i++)
        if (text.data[i] > ' ') /* XML allows no control character except white space */
            return false;
    return true;
}

static const char *without_prefix(const char *name)
{
    const char *colon = strrchr(name, ':');
    return colon ? colon + 1 : name;
}

static void reader_on_start(void *arg, const char *name, const char **attributes)
{
    struct reader *reader = arg;
    size_t index = element_count(reader);
    if (reader->refused || reader->depth == S3_XML_DEPTH_MAX || index == S3_XML_ELEMENTS_MAX ||
        !s3_xml_is_blank(buf_slice(&reader->text))) {
        refuse(reader);
        return;
    }
    struct collected element = {.name = add_string(reader, slice_str(without_prefix(name)))};
    for (; attributes[0]; attributes += 2)
        if (strcmp(without_prefix(attributes[0]), "type") == 0)
            element.type = add_string(reader, slice_str(attributes[1]));
    buf_append(&reader->elements, &element, sizeof element);
    if (reader->depth > 0) {
        struct collected *parent = element_at(reader, reader->open[reader->depth - 1]);
        if (parent->child == 0)
            parent->child = index;
        else
            element_at(reader, parent->last_child)->next = index;
        parent->last_child = index;
    }
    reader->open[reader->depth++] = index;
    reader->text.size = 0;
}

static void reader_on_end(void *arg, const char *name)
{
    struct reader *reader = arg;
    (void)name;
    if (reader->refused)
        return;
    struct collected *element = element_at(reader, reader->open[--reader->depth]);
    if (element->child == 0)
        element->text = add_string(reader, buf_slice(&reader->text));
    else if (!s3_xml_is_blank(buf_slice(&reader->text)))
        refuse(reader);
    reader->text.size = 0;
}

static void reader_on_text(void *arg, const char *text, int size)
{
    buf_append(&((struct reader *)arg)->text, text, (size_t)size);
}

static void reader_on_doctype(void *arg, const char *name, const char *system_id,
                              const char *public_id, int has_subset)
{
    (void)name;
    (void)system_id;
    (void)public_id;
    (void)has_subset;
    refuse(arg);
}

static struct s3_element *assemble(const struct reader *reader)
{
    size_t count = element_count(reader);
    struct s3_element *elements = base_alloc(count * sizeof *elements + reader->strings.size);
    char *strings = memcpy(elements + count, reader->strings.blob->data, reader->strings.size);
    for (size_t i = 0; i < count; i++) {
        const struct collected *element = element_at(reader, i);
        elements[i] =
            (struct s3_element){.name = strings + element->name,
                                .type = strings + element->type,
                                .text = strings + element->text,
                                .child = element->child ? elements + element->child : NULL,
                                .next = element->next ? elements + element->next : NULL};
    }
    return elements;
}

struct s3_element *s3_xml_parse(struct slice document)
{
    if (document.size == 0 || document.size > S3_XML_MAX)
        return NULL;
    struct reader reader = {.parser = XML_ParserCreate(NULL)};
    assert(reader.parser);
    add_string(&reader, slice_str(""));
    XML_SetUserData(reader.parser, &reader);
    XML_SetElementHandler(reader.parser, reader_on_start, reader_on_end);
    XML_SetCharacterDataHandler(reader.parser, reader_on_text);
    XML_SetStartDoctypeDeclHandler(reader.parser, reader_on_doctype);
    bool parsed = XML_Parse(reader.parser, (const char *)document.data, (int)document.size,
                            XML_TRUE) == XML_STATUS_OK;
    struct s3_element *root = parsed && !reader.refused ? assemble(&reader) : NULL;
    XML_ParserFree(reader.parser);
    buf_free(&reader.elements);
    buf_free(&reader.strings);
    buf_free(&reader.text);
    return root;
}

const struct s3_element *s3_xml_child(const struct s3_element *parent, const char *name)
{
    const struct s3_element *child = parent ? parent->child : NULL;
    while (child && strcmp(child->name, name) != 0)
        child = child->next;
    return child;
}

const char *s3_xml_child_text(const struct s3_element *parent, const char *name)
{
    const struct s3_element *child = s3_xml_child(parent, name);
    return child ? child->text : NULL;
}
