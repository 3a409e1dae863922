// Tests when a node is outvoted on N, R and W, with tables of votes.
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { type QuorumSettings, QuorumVote } from '../src/peers/quorum-vote.ts'

const quorumOf = (text: string): QuorumSettings => [
  Number(text[0]),
  Number(text[1]),
  Number(text[2])
]

/**
 * Counts votes such as `a322 b533! c!`. A vote is a node's id, its N, R and W unless it abstains,
 * and `!` if it is trusted. The first vote is this node's own. `told` is the quorum that it was
 * told when it joined.
 */
function count(votes: string, isOpen: boolean, told?: string): QuorumVote {
  const [own, ...others] = votes.split(' ').map((vote) => ({
    node: vote.slice(0, 1),
    quorum: vote.length < 4 ? undefined : quorumOf(vote.slice(1)),
    isTrusted: vote.endsWith('!')
  }))
  const vote = new QuorumVote(own!.node, own!.quorum!, isOpen)
  if (told !== undefined) vote.joined(quorumOf(told))
  vote.count(others, true)
  return vote
}

for (const [what, votes, expected] of [
  ['a node on its own has no majority against it', 'a533', undefined],
  ['the majority decides', 'a322 b333 c333', '333'],
  ['a tie goes to the smallest id', 'b322 a222', '222'],
  ['which may be this node', 'a322 b222', undefined],
  ['a quorum that the nodes cannot meet does not count', 'a322 b755 c755', undefined],
  ['nor if it is the own one', 'a755 b322', '322'],
  ['a node that serves alone does not yield to strangers', 'a111 b322 c322 d322', undefined],
  ['but to a majority with a trusted node', 'a111 b322 c322!', '322'],
  ['which a trusted minority is not', 'a111 b322 c322 d222!', undefined]
] as const)
  it(what, () => assert.equal(count(votes, false).outvotedBy?.join(''), expected))

for (const [what, votes, told, outvotedBy, agreed] of [
  ['one home makes no agreement', 'a322 b111', undefined, undefined, undefined],
  ['strangers outvote nobody', 'a322 b322 c111 d111 e111', undefined, undefined, '322'],
  ['former homes do', 'a322 b533! c533!', undefined, '533', '533'],
  ['unless they abstain', 'a322 b322 c! d! e!', undefined, undefined, '322'],
  [
    'two strangers agree on nothing against their bootstrap node',
    'a111 b111 c322!',
    undefined,
    undefined,
    undefined
  ],
  [
    'a newcomer follows what it was told against any majority',
    'a111 b111! c111 d322',
    '322',
    '322',
    '322'
  ],
  ['until no home has that quorum', 'a111 b111!', '322', undefined, '111']
] as const)
  it(`in an open network, ${what}`, () => {
    const vote = count(votes, true, told)
    assert.deepEqual([vote.outvotedBy?.join(''), vote.agreed?.join('')], [outvotedBy, agreed])
    assert.equal(vote.abstains, told !== undefined && outvotedBy !== undefined)
  })

it('a visiting node loses a tie', () => {
  const vote = new QuorumVote('a', [3, 2, 2], true)
  vote.count([{ node: 'b', quorum: [1, 1, 1], isTrusted: true }], false)
  assert.deepEqual(vote.outvotedBy, [1, 1, 1])
})
