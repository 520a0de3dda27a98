// How requests end. The server decides that: see docs/requests.md.

/** The outcomes that are neither a success nor an error. */
export const otherOutcomes = ['refused', 'cancelled'] as const;
export type OtherOutcome = (typeof otherOutcomes)[number];

export const outcomeWords: Record<OtherOutcome, { title: string; meaning: string }> = {
  refused: { title: 'Refused', meaning: 'The answer blames the client, as HTTP 4xx does. That is no error' },
  cancelled: { title: 'Cancelled', meaning: 'The client left before the answer. That is no error' },
};

export const otherOutcome = (name: string | null | undefined): OtherOutcome | undefined => otherOutcomes.find((o) => o === name);

/** The choices of a control for them. */
export const outcomeChoices = otherOutcomes.map((value) => ({ value, label: outcomeWords[value].title, what: outcomeWords[value].meaning }));
