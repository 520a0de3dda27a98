package statements

import (
	"slices"
	"strings"

	"github.com/clewtrace/clew/storage/derived"
)

// argument says what the first argument of a command is.
type argument uint8

const (
	unknownCommand argument = iota
	key
	subcommand
	value // which may be a password, a script or a cursor, and is dropped
)

// firstArguments has the common commands of Redis. The first argument of any other is taken for a key.
var firstArguments = func() map[string]argument {
	m := map[string]argument{}
	for a, list := range map[argument]string{
		key: `APPEND BLMOVE BLPOP BRPOP BRPOPLPUSH BZPOPMIN DECR DECRBY DEL EXISTS EXPIRE EXPIREAT GET GETBIT GETDEL GETEX GETSET
			HDEL HEXISTS HGET HGETALL HINCRBY HINCRBYFLOAT HKEYS HLEN HMGET HMSET HSCAN HSET HSETNX HVALS INCR INCRBY INCRBYFLOAT KEYS
			LINDEX LLEN LMOVE LPOP LPUSH LRANGE LREM LSET LTRIM MGET MSET PERSIST PEXPIRE PEXPIREAT PFADD PFCOUNT PSETEX PTTL PUBLISH
			RENAME RPOP RPOPLPUSH RPUSH SADD SCARD SET SETBIT SETEX SETNX SISMEMBER SMEMBERS SPOP SREM SSCAN STRLEN SUBSCRIBE TTL TYPE
			UNLINK WATCH XACK XADD XDEL XLEN XRANGE XTRIM ZADD ZCARD ZCOUNT ZINCRBY ZPOPMIN ZRANGE ZRANGEBYSCORE ZRANK ZREM
			ZREMRANGEBYRANK ZREMRANGEBYSCORE ZREVRANGE ZREVRANGEBYSCORE ZSCAN ZSCORE`,
		subcommand: "ACL CLIENT CLUSTER COMMAND CONFIG FUNCTION LATENCY MEMORY MODULE OBJECT PUBSUB SCRIPT SENTINEL SLOWLOG XGROUP XINFO",
		value:      "AUTH DISCARD ECHO EVAL EVAL_RO EXEC HELLO INFO MIGRATE MULTI PING QUIT SCAN SELECT UNWATCH WAIT XREAD XREADGROUP",
	} {
		for _, name := range strings.Fields(list) {
			m[name] = a
		}
	}
	return m
}()

// maxPipelined is the number of distinct commands that are shown of a pipeline.
const maxPipelined = 8

// commands normalises a command, or a pipeline whose commands are separated by line breaks or semicolons.
// Values can have those too, so a later part counts only if it begins with a known command.
func commands(s string, rules *derived.Rules) (string, form) {
	var list []string
	for part := range strings.FieldsFuncSeq(s, func(r rune) bool { return r == '\n' || r == ';' }) {
		name, rest := cutWord(part)
		if name = strings.ToUpper(name); name == "" || list != nil && firstArguments[name] == unknownCommand {
			continue
		}
		if c := command(name, rest, rules); !slices.Contains(list, c) {
			if len(list) == maxPipelined {
				list = append(list, "…")
				break
			}
			list = append(list, c)
		}
	}
	return strings.Join(list, "; "), keyForm
}

func command(name, arguments string, rules *derived.Rules) string {
	first, _ := cutWord(arguments)
	first = strings.Trim(first, `"'`)
	switch a := firstArguments[name]; {
	// Instrumentations replace arguments with ? or with "[2 other arguments]".
	case a == value || first == "" || first == "?" || first[0] == '[':
		return rules.WithoutIDs(name)
	case a == subcommand:
		return name + " " + strings.ToUpper(first)
	case strings.HasPrefix(name, "EVALSHA"): // the hash tells the scripts apart
		return name + " " + first[:min(len(first), 8)]
	}
	return name + " " + rules.WithoutIDs(first)
}

func cutWord(s string) (word, rest string) {
	s = strings.TrimSpace(s)
	if i := strings.IndexAny(s, " \t"); i >= 0 {
		return s[:i], s[i:]
	}
	return s, ""
}
