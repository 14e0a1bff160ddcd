/* libxml2.c - the audit of libxml2.so.2. Threads share a document and a compiled schema. */
#include <libxml/parser.h>
#include <libxml/xmlschemas.h>
#include <libxml/xmlwriter.h>
#include <libxml/xpath.h>
#include "audit.h"

static const char text[] = "<list><item name='first'/></list>";
static const char schema_text[] =
    "<schema xmlns='http://www.w3.org/2001/XMLSchema'><element name='list'/></schema>";
static xmlDoc *shared;
static xmlSchema *schema;

static xmlDoc *document_new(void)
{
    return xmlReadMemory(text, sizeof text - 1, NULL, NULL, 0);
}

void audit_start(void)
{
    xmlInitParser();
    shared = document_new();
    schema = xmlSchemaParse(xmlSchemaNewMemParserCtxt(schema_text, sizeof schema_text - 1));
}

const char *audit_check(void)
{
    xmlChar *name = xmlGetProp(xmlDocGetRootElement(shared)->children, BAD_CAST "name");
    CHECK(xmlStrEqual(name, BAD_CAST "first"));
    xmlFree(name);
    xmlDoc *document = document_new();
    xmlXPathContext *context = xmlXPathNewContext(document);
    xmlXPathObject *count = xmlXPathEval(BAD_CAST "count(//item)", context);
    CHECK(count && count->floatval == 1);
    xmlSchemaValidCtxt *validator = xmlSchemaNewValidCtxt(schema);
    CHECK(xmlSchemaValidateDoc(validator, document) == 0);
    xmlSchemaFreeValidCtxt(validator);
    xmlXPathFreeObject(count);
    xmlXPathFreeContext(context);
    xmlFreeDoc(document);
    return NULL;
}

void audit_call(struct bad_call *call)
{
    int number;
    BAD(xmlReadMemory(FIELD, 9, NULL, NULL, 0));
    BAD(xmlReadMemory(text, sizeof text - 1, NULL, FIELD, 0));
    BAD(xmlReadFile(FIELD, NULL, XML_PARSE_NONET));
    BAD(xmlParseChunk(xmlCreatePushParserCtxt(NULL, NULL, NULL, 0, NULL), FIELD, 9, 0));
    BAD(xmlDocGetRootElement(FIELD));
    BAD(xmlGetProp(FIELD, BAD_CAST "name"));
    BAD(xmlGetProp(xmlDocGetRootElement(shared)->children, FIELD));
    BAD(xmlSetProp(xmlDocGetRootElement(document_new()), BAD_CAST "name", FIELD));
    BAD(xmlNodeGetContent(FIELD));
    BAD(xmlNewDocNode(document_new(), NULL, FIELD, NULL));
    BAD(xmlAddChild(xmlDocGetRootElement(document_new()), FIELD));
    BAD(xmlXPathEval(FIELD, xmlXPathNewContext(shared)));
    BAD(xmlXPathEval(NIL, xmlXPathNewContext(shared)));
    BAD(xmlDocDumpMemory(document_new(), FIELD, &number));
    BAD(xmlSchemaValidateDoc(xmlSchemaNewValidCtxt(schema), FIELD));
    BAD(xmlTextWriterStartElement(xmlNewTextWriterMemory(xmlBufferCreate(), 0), FIELD));
    BAD(xmlStrcmp(FIELD, BAD_CAST "text"));
    BAD(xmlFreeDoc(FIELD));
}
