/* exceptions.h - the functions of exceptions.cpp, which processes.c calls. */
#ifndef CXX_EXCEPTIONS_H
#define CXX_EXCEPTIONS_H

#ifdef __cplusplus
extern "C" {
#endif

struct cxx {
    /* Throws `number` and calls `function` in the catch block. Returns the number that `throw;` throws after
     * that. */
    int (*in_catch)(int number, void (*function)(void));
    /* Calls `function` in a destructor while an exception unwinds the stack. Returns
     * std::uncaught_exceptions() after the call. */
    int (*in_unwinding)(void (*function)(void));
    /* Is no exception caught or thrown at the moment? */
    int (*is_clean)(void);
    /* Each of these throws, and does not catch. */
    void (*throw_standard)(void), (*throw_in_libstdcxx)(void), (*throw_int)(void),
        (*throw_virtual_base)(void), (*throw_again)(void), (*throw_in_noexcept)(void);
    /* How many exceptions of throw_virtual_base() exist. */
    int (*living_count)(void);
    void (*fault_in_method)(void), (*fault_in_long_name)(void);
    void (*(*set_terminate)(void (*handler)(void)))(void);
    /* Calls `function` in ES_BLOCKING, and leaves the block by an exception. NULL without engset.h. */
    void (*throw_from_block)(void (*function)(void));
    /* Calls `function`. Returns whether it has thrown an int. */
    int (*catches)(void (*function)(void));
    /* Calls `function` while a local object lives, whose destructor calls `destructor`. */
    void (*with_object)(void (*function)(void), void (*destructor)(void));
};

extern const struct cxx cxx_functions;

#ifdef __cplusplus
}
#endif

#endif
