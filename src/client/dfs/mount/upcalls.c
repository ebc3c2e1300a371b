/* Connects the lower layers to the higher ones. */
#include "client/dfs/core/upcalls.h"

#include "client/dfs/attr/attr.h"
#include "client/dfs/attr/permit.h"
#include "client/dfs/behind/behind.h"
#include "client/dfs/data/data.h"
#include "client/dfs/delegation/delegation.h"
#include "client/dfs/helper/helper.h"
#include "client/dfs/helper/hooks.h"
#include "client/dfs/inode/inode.h"
#include "client/dfs/names/names.h"
#include "client/dfs/older_pools/older_pools.h"

const struct dfs_upcalls dfs_upcalls = {
    .delegs_settle_all = delegs_settle_all,
    .dir_there = dir_there,
    .files_announce = files_announce,
    .older_announce = older_announce,
    .older_delay_ask = older_delay_ask,
    .older_register = older_register,
    .older_replace = older_replace,
    .older_revive = older_revive,
    .older_room_check = older_room_check,
    .older_watch_renew = older_watch_renew,
    .file_settle = file_settle,
    .may_access = may_access,
    .dfs_helpers_follow = dfs_helpers_follow,
    .attrs_republish = attrs_republish,
    .helper_entry_check = helper_entry_check,
    .helper_is_calling = helper_is_calling,
    .helper_request_begin = helper_request_begin,
    .helper_request_end = helper_request_end,
    .helper_yields = helper_yields,
    .helpers_free = helpers_free,
    .helpers_open_count = helpers_open_count,
    .item_publish = item_publish,
    .item_withdraw = item_withdraw,
    .lease_publish = lease_publish,
    .io_unbuffered = io_unbuffered,
    .dir_entries_read = dir_entries_read,
    .behind_settle = behind_settle,
    .buffers_drop = buffers_drop,
    .buffers_pass = buffers_pass,
    .delay_recalled = delay_recalled,
};
