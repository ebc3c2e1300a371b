/* Intrusive circular doubly linked list. A head and an unlinked entry point to themselves. */
#ifndef BASE_LIST_H
#define BASE_LIST_H

#include <stddef.h>

struct list {
	struct list *next;
	struct list *prev;
};

#define LIST_INIT(name)                                                                            \
	{                                                                                          \
		&(name), &(name)                                                                   \
	}

#ifndef container_of
#define container_of(ptr, type, member) ((type *)((char *)(ptr)-offsetof(type, member)))
#endif

static inline void
list_init(struct list *l)
{
	l->next = l;
	l->prev = l;
}

static inline bool
list_empty(const struct list *l)
{
	return l->next == l;
}

/*
 * Entries on the stack of a coroutine that waits are ordinary here; gcc takes them for a mistake,
 * since it cannot see that somebody else unlinks them before the function returns.
 */
#ifndef __clang__
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdangling-pointer"
#endif
static inline void
list_insert_between(struct list *e, struct list *prev, struct list *next)
{
	next->prev = e;
	e->next = next;
	e->prev = prev;
	prev->next = e;
}
#ifndef __clang__
#pragma GCC diagnostic pop
#endif

/* Put e first / last in head's list. */
static inline void
list_push_front(struct list *head, struct list *e)
{
	list_insert_between(e, head, head->next);
}

static inline void
list_push_back(struct list *head, struct list *e)
{
	list_insert_between(e, head->prev, head);
}

/* Unlink e and leave it pointing to itself; harmless when it is not linked. */
static inline void
list_del(struct list *e)
{
	e->next->prev = e->prev;
	e->prev->next = e->next;
	list_init(e);
}

/* Move every entry of from to the end of to; from becomes empty. */
static inline void
list_splice_back(struct list *to, struct list *from)
{
	if (list_empty(from))
		return;
	from->next->prev = to->prev;
	to->prev->next = from->next;
	from->prev->next = to;
	to->prev = from->prev;
	list_init(from);
}

#define list_entry(ptr, type, member) container_of(ptr, type, member)
#define list_first(head, type, member)                                                             \
	(list_empty(head) ? NULL : list_entry((head)->next, type, member))
/* Unlink the first entry and yield it, or NULL if the list is empty. */
#define list_pop_front(head, type, member)                                                         \
	({                                                                                         \
		type *list_popped_ = list_first(head, type, member);                               \
                                                                                                   \
		if (list_popped_ != NULL)                                                          \
			list_del(&list_popped_->member);                                           \
		list_popped_;                                                                      \
	})
/* The entry after e, or NULL if e is the last. */
#define list_next(head, e, type, member)                                                           \
	((e)->member.next == (head) ? NULL : list_entry((e)->member.next, type, member))

/* Declare `var` and point it to each entry. Only the safe form lets the body unlink that entry. */
#define list_for_each_entry(var, type, member, head)                                               \
	for (type *var = list_first(head, type, member); var != NULL;                              \
	     var = list_next(head, var, type, member))
#define list_for_each_entry_safe(var, type, member, head)                                          \
	for (type *var = list_first(head, type, member), *var##_next_ = NULL;                      \
	     var != NULL && (var##_next_ = list_next(head, var, type, member), true);              \
	     var = var##_next_)
/* The same for the links, with variables of the caller. */
#define list_for_each(pos, head) for (pos = (head)->next; pos != (head); pos = pos->next)
#define list_for_each_safe(pos, tmp, head)                                                         \
	for (pos = (head)->next, tmp = pos->next; pos != (head); pos = tmp, tmp = pos->next)

#endif
