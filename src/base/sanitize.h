/* Which sanitizer this code is built with. */
#ifndef BASE_SANITIZE_H
#define BASE_SANITIZE_H

#if __has_feature(address_sanitizer)
#define WITH_ASAN 1
#endif

#if __has_feature(thread_sanitizer)
#define WITH_TSAN 1
#endif

#endif
