#pragma once
enum { RULE_BYPASS = 8 };
enum map_bypass { BYPASS_NONE, BYPASS_AWAITED, BYPASS_REPLACED };
