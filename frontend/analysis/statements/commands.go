package statements

import (
	"regexp"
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
			ZREMRANGEBYRANK ZREMRANGEBYSCORE ZREVRANGE ZREVRANGEBYSCORE ZSCAN ZSCORE BITCOUNT BITFIELD BZPOPMAX COPY EVALSHA FCALL GEOADD GEODIST
			GEOPOS GEORADIUS GEOSEARCH GETRANGE HEXPIRE JSON.DEL JSON.GET JSON.MGET JSON.SET LINSERT LPOS LPUSHX RPUSHX SDIFF SETRANGE SINTER
			SMISMEMBER SMOVE SPUBLISH SRANDMEMBER SUNION TOUCH TS.ADD XAUTOCLAIM XCLAIM XPENDING XREVRANGE ZMSCORE ZPOPMAX ZREVRANK
			BITPOS EXPIRETIME FCALL_RO EVALSHA_RO GEOHASH GEORADIUSBYMEMBER HPEXPIRE HRANDFIELD HSTRLEN HTTL MSETNX PFMERGE PSUBSCRIBE RENAMENX SDIFFSTORE
			SINTERSTORE SUNIONSTORE ZDIFFSTORE ZINTERSTORE ZLEXCOUNT ZRANDMEMBER ZRANGEBYLEX ZRANGESTORE ZREMRANGEBYLEX ZREVRANGEBYLEX ZUNIONSTORE`,
		subcommand: "ACL BITOP CLIENT CLUSTER COMMAND CONFIG FUNCTION LATENCY MEMORY MODULE OBJECT PUBSUB SCRIPT SENTINEL SLOWLOG XGROUP XINFO",
		value:      "AUTH DBSIZE DISCARD ECHO EVAL EVAL_RO EXEC FLUSHALL FLUSHDB HELLO INFO MIGRATE MULTI PING QUIT SCAN SELECT UNWATCH WAIT XREAD XREADGROUP",
	} {
		for name := range strings.FieldsSeq(list) {
			m[name] = a
		}
	}
	return m
}()

const (
	// maxKeys is the number of distinct keys that a pipeline shows for one command. More are taken for a batch.
	maxKeys = 8
	// maxNames limits the distinct commands of a pipeline, and those that are shown of a script.
	maxNames = 64
)

var (
	// scriptCall matches a command that a Lua script calls.
	scriptCall = regexp.MustCompile(`\b(?:redis|server)\.p?call\(\s*["'](\w+)`)
	// streams matches the commands that have their key after their options.
	streams = regexp.MustCompile(`^XREAD.* (?i:streams) ([^\s?]+)`)
	// ofModule matches the commands of the common modules.
	ofModule = regexp.MustCompile(`^(?:BF|CF|CMS|FT|GRAPH|JSON|TDIGEST|TOPK|TS)\.[A-Z]{2,16}$`)
)

// commands normalises a command, or a pipeline whose commands are separated by line breaks or semicolons.
// Values can have those too, so a later part counts only if it begins with a known command, in the same case
// as the first.
func commands(s string, rules *derived.Rules) string {
	var list []string
	var inCapitals, repeated, isNew bool
	byName := map[string][]string{}
	for part := range strings.FieldsFuncSeq(s, func(r rune) bool { return r == '\n' || r == ';' }) {
		written, rest := cutWord(part)
		written = strings.TrimSuffix(written, ":") // go-redis appends a colon and the error
		name := strings.ToUpper(written)
		if list == nil {
			inCapitals = written == name
		}
		isKnown := firstArguments[name] != unknownCommand || ofModule.MatchString(name)
		isCommand := isKnown && (inCapitals && written == name || !inCapitals && written == strings.ToLower(name))
		if name == "" || list != nil && !isCommand || byName[name] == nil && len(byName) == maxNames {
			continue
		}
		c := command(name, rest, rules)
		isNew = len(byName[name]) <= maxKeys && !slices.Contains(byName[name], c)
		repeated = repeated || !isNew
		if isNew {
			list, byName[name] = append(list, c), append(byName[name], c)
		}
	}
	if repeated && isNew { // a long pipeline may have been cut within its last command
		earlier, last := list[:len(list)-1], strings.TrimRight(list[len(list)-1], ".")
		if slices.ContainsFunc(earlier, func(c string) bool { return strings.HasPrefix(c, last) }) {
			list = earlier
		}
	}
	list = withoutBatches(list, byName)
	if len(list) > 0 && (list[0] == "EVAL" || list[0] == "EVAL_RO") {
		list[0] += scriptCalls(s)
	}
	return strings.Join(list, "; ")
}

// withoutBatches keeps a command that has too many keys once, with * for them.
func withoutBatches(list []string, byName map[string][]string) (out []string) {
	for _, c := range list {
		name, _ := cutWord(c)
		switch same := byName[name]; {
		case len(same) <= maxKeys:
			out = append(out, c)
		case c == same[0]:
			out = append(out, name+" *")
		}
	}
	return out
}

// scriptCalls tells scripts apart by the commands that they call. Their texts can have values, and nothing
// marks their ends.
func scriptCalls(s string) string {
	calls := ""
	for _, m := range scriptCall.FindAllStringSubmatch(s, maxNames) {
		name := " " + strings.ToLower(m[1])
		if !strings.Contains(calls+" ", name+" ") {
			calls += name
		}
	}
	return calls
}

func command(name, arguments string, rules *derived.Rules) string {
	m := streams.FindStringSubmatch(name + head(arguments))
	if m != nil {
		return name + " " + rules.WithoutIDs(m[1])
	}
	first, _ := cutWord(arguments)
	first = strings.TrimSuffix(strings.Trim(first, `"'`), ":")
	switch a := firstArguments[name]; {
	// Instrumentations replace arguments with ? or with "[2 other arguments]".
	case a == value || first == "" || first[0] == '?' || first[0] == '[':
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
	n := lengthBefore(s, whiteSpace)
	return s[:n], s[n:]
}
