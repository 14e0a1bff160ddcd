/* new/templates.h - the files of templates/, which embed.py builds into the program.
 *
 * In their text, my_app stands for the project's name; my-app, MyApp and MY_APP are its other spellings. C code
 * has the name only in strings and in ES_APPLICATION(), so a keyword or a function of libc is a valid name. */
#ifndef CLI_NEW_TEMPLATES_H
#define CLI_NEW_TEMPLATES_H

struct esi_template_file {
    const char *template_name; /* NULL ends the table */
    const char *path;          /* in the project, at most one folder deep */
    const char *text;
};

extern const struct esi_template_file esi_template_files[];

#endif
