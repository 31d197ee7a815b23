const ADVICE: readonly (readonly [names: RegExp, advice: string])[] = [
  [
    new RegExp(
      `^(?:${[
        'b?[lr]m?(?:push|pop)\\w*|b?lmove|l(?:index|insert|len|pos|range|rem|set|trim)|sort(?:_ro)?',
        's(?:add|card|diff|inter|m?ismember|members|move|pop|randmember|rem|scan|union)(?:store|card)?',
        '(?:b?z|geo|x)\\w+',
        '[ps]?(?:un)?subscribe',
      ].join('|')})$`,
    ),
    'this server has strings and hashes, but no lists, sets, sorted sets, streams or pub/sub',
  ],
  [
    /^(?:restore(?:-asking)?|dump|migrate|replicaof|slaveof|replconf|p?sync)$/,
    'this server does not use the snapshot format of Redis: see "Moving in from Redis" in docs/coding/redis.md',
  ],
  [/^sentinel$/, "there is no Sentinel: for failover, use your client's cluster mode"],
];

/** Returns what to add to the refusal of a command that Redis has. `name` is in lower case. */
export function missingCommandAdvice(name: string): string {
  const advice = ADVICE.find(([names]) => names.test(name))?.[1];
  return advice === undefined ? '' : `(${advice})`;
}
