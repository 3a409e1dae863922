// Every limit on what is stored and sent, and why it has this value. Decoders check a limit before
// they allocate memory. A record is a replica's data for one key: a version vector, and the
// concurrent versions, or siblings (record/version.ts).

const KiB = 1024

/**
 * Longest key, in UTF-8 bytes. LMDB allows 1,978 bytes, and the node adds up to 512 of its own,
 * such as the id of a node.
 */
export const KEY_BYTES = 1024

/**
 * Longest source by default, in UTF-8 bytes: about 1,500 lines. Longer code counts as large, and
 * has other limits (object-limits.ts).
 */
export const CODE_BYTES = 64 * KiB

/**
 * Largest encoded value for handlers, in bytes. The Comet paper, too, allows 100 KB for an object.
 * Operators can raise it for the state, `local` and the reply of a get (object-limits.ts).
 */
export const VALUE_BYTES = 100 * KiB

/**
 * Largest encoded value of an object without code, in bytes: 1 MiB of bytes or text, as in Dynamo,
 * and the five bytes in which CBOR encodes their length.
 */
export const PLAIN_VALUE_BYTES = 1024 * KiB + 5

/** Largest encoded payload of a get, in bytes. Requests are usually smaller than responses. */
export const PAYLOAD_BYTES = 64 * KiB

/**
 * The reads of other instances that one event can make. Each is one of the actions that the sandbox
 * allows it.
 */
export const READS = 64

/** Deepest nesting of a value. JSON written by people stays below 20. */
export const VALUE_DEPTH = 64

/**
 * The maximum number of contexts in one condition of a request. A client usually knows one of them.
 */
export const CONDITION_CONTEXTS = 16

/** The maximum number of siblings after a put. If a put would leave more, it is refused. */
export const SIBLINGS = 16

/**
 * The maximum number of siblings in a record. It is larger, because during a network partition
 * several coordinators may each have accepted SIBLINGS.
 */
export const RECORD_SIBLINGS = 4 * SIBLINGS

/**
 * This many entries of a version vector are kept, however old they are. Dynamo's vectors have 10
 * entries at most.
 */
export const VECTOR_KEEP = 32

/**
 * A merge keeps this many of the latest entries of a version vector, besides those of the actors
 * that wrote the siblings.
 */
export const VECTOR_LATEST = 192

/** The maximum number of entries of a version vector: the latest ones, and one for each sibling. */
export const VECTOR_ENTRIES = VECTOR_LATEST + RECORD_SIBLINGS

/** Highest counter of an actor. With a write every millisecond it lasts for 8,900 years. */
export const VECTOR_COUNTER = 2 ** 48 - 1

/** The latest time that fits into four bytes, in seconds since 1970: in the year 2106. */
export const LAST_SECOND = 2 ** 32 - 1

/**
 * The hex digits of an incarnation id, which tells an object from earlier ones with the same key.
 */
export const INCARNATION_DIGITS = 16

/** The maximum number of bytes of all siblings after a put: four objects of maximum size. */
export const SIBLINGS_BYTES = 4 * (CODE_BYTES + VALUE_BYTES)

/**
 * Largest encoded record, in bytes: the siblings that four separated coordinators may accept, and
 * the vector.
 */
export const RECORD_BYTES = 4 * SIBLINGS_BYTES + 64 * KiB

/**
 * Takes the place of SIBLINGS_BYTES if one of the siblings is larger than VALUE_BYTES: four of the
 * largest values.
 */
export const LARGE_SIBLINGS_BYTES = 4 * (PLAIN_VALUE_BYTES + KiB)

/**
 * Takes the place of RECORD_BYTES for such a record: the siblings that both sides of a split
 * network may accept, and the vector.
 */
export const LARGE_RECORD_BYTES = 2 * LARGE_SIBLINGS_BYTES + 64 * KiB

/** Largest value on the disk, in bytes. The largest record has 8.1 MiB. */
export const STORED_VALUE_BYTES = 9 * 1024 * KiB

/**
 * Largest frame that a node reads, in bytes: whatever a disk can hold, and its envelope. A node
 * sends at most LARGE_RECORD_BYTES and an envelope, except for the oversized entries that a stored
 * Raft log may have.
 */
export const FRAME_BYTES = STORED_VALUE_BYTES + 64 * KiB

/** The maximum number of handlers of an object. There are fewer than ten that a node calls. */
export const HANDLERS = 32

/** Longest name of a handler, in characters. */
export const HANDLER_CHARACTERS = 64

/** How many removed fields an instance of a class remembers. */
export const REMOVED_FIELDS = 2_000

/** The maximum number of timers of an object, and the longest name of a timer, in UTF-8 bytes. */
export const TIMERS = 16
export const TIMER_NAME_BYTES = 64

/**
 * Shortest interval of a timer, in milliseconds. An operator cannot allow less, so that objects of
 * others do not keep a node busy.
 */
export const TIMER_EVERY_MS = 100

/** The maximum number of replicas of an object: one lookup finds this many nodes (Kademlia's k). */
export const REPLICAS = 20

/** Longest lifetime that a put may ask for, in milliseconds: ten years. */
export const TTL_MS = 10 * 365 * 24 * 3_600_000

/** Longest id of a node, in characters: libp2p's have 52. */
export const NODE_ID_CHARACTERS = 128

/**
 * How many handlers may wait for each other, if objects call other objects. A longer chain would
 * not answer in time.
 */
export const CALL_DEPTH = 8

/**
 * Longest capability (the token for a later reply, see ../requests/capability.ts), in characters:
 * the id of a node, and 128 bits.
 */
export const CAPABILITY_CHARACTERS = NODE_ID_CHARACTERS + 32

/** Longest id of a client's request in the logs, in characters. */
export const REQUEST_ID_CHARACTERS = 64

/**
 * Longest id of a request for retries, and longest scope of such an id, in characters. A UUID
 * has 36.
 */
export const IDEMPOTENCY_KEY_CHARACTERS = 255

/**
 * Longest proof (the JWT with which a user signs a request), in characters. Usual ones have 350.
 */
export const PROOF_CHARACTERS = 1_024

/**
 * Longest JWT of an identity provider. Usual ones have 1,000 characters. Entra lists up to 200
 * groups, which makes 12,000 with their ids, and 25,000 with names of 80 characters.
 */
export const JWT_CHARACTERS = 32 * KiB

/**
 * The largest claims of a user, encoded, and the longest name: an issuer's URL, and a subject of at
 * most 255 characters.
 */
export const CLAIMS_BYTES = 32 * KiB
export const USER_BYTES = KiB

/**
 * Longest signature of code, in characters. A public key and an Ed25519 signature take 130 in
 * base64url.
 */
export const SIGNATURE_CHARACTERS = 160

/**
 * Longest time that a client may wait for a later reply, in milliseconds. Connections that are idle
 * for longer are often closed by proxies.
 */
export const WAIT_MS = 600_000

/**
 * The maximum number of members that a node remembers: enough for 1,000 machines that are each
 * replaced three times. Members that left the ring count, because they are never forgotten.
 * Otherwise a node that was away at that time would bring them back.
 */
export const MEMBERS = 4_096

/** Largest weight of a member, and so the largest ratio between two machines. */
export const MEMBER_WEIGHT = 1_000

/** Highest stamp of a member's record. With a change every second it lasts for 30,000 years. */
export const MEMBER_STAMP = 2 ** 40

export const MEMBER_ZONE_CHARACTERS = 64

/** The maximum number of addresses of a member, and the longest one, in characters. */
export const MEMBER_ADDRESSES = 4
export const MEMBER_ADDRESS_CHARACTERS = 128

/**
 * The maximum number of members in one message of gossip, which then has at most 200 KiB. Further
 * ones follow in later messages.
 */
export const GOSSIP_MEMBERS = 256

/**
 * For gossip, members are divided into this many groups by id. A digest has 8 bytes for each group.
 */
export const GOSSIP_GROUPS = 64
export const GOSSIP_DIGEST_BYTES = 8 * GOSSIP_GROUPS

/** Largest encoded membership, in bytes: the most members, each with at most 1 KiB. */
export const MEMBERSHIP_BYTES = 1_024 * MEMBERS

/** The maximum number of partitions of the ring. */
export const RING_PARTITIONS = 65_536

/**
 * The maximum number of regions that one anti-entropy message compares. The answer has 16 sums of
 * 12 bytes for each: 12 KiB in all.
 */
export const COMPARED_REGIONS = 64

/**
 * The size of the sum of a region, in bytes: 64 bits from the digests of its copies, and how many
 * copies there are.
 */
export const SUM_BYTES = 12

/**
 * The maximum number of keys in one listing, which then has at most 256 KiB. A further message asks
 * for the rest.
 */
export const LISTED_KEYS = 256

/**
 * Dimensions of a network coordinate. Among 190 hosts of PlanetLab, peers that were chosen with two
 * dimensions were 1.36 times as far away as the nearest ones, and with three dimensions 1.21 times.
 * Four or five were no better.
 */
export const COORDINATE_DIMENSIONS = 3

/**
 * Largest component and height of a network coordinate, in milliseconds. No usable round trip takes
 * longer.
 */
export const COORDINATE_MS = 10_000

/**
 * A recovery or an import raises revisions to the wall-clock time times this rate
 * (ordered/order/src/groups/local-groups.ts). No group's revisions grow that fast.
 */
export const REVISIONS_PER_MS = 2 ** 16 / 1_000
