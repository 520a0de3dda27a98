// Short names for the types of schema.ts that the model works on. The others stand beside their calls in src/api.
import type * as api from './schema';

export type Unit = NonNullable<api.StoredAlert['unit']>;
export type Episode = api.RulerEpisode;
export type Rule = api.RulerEntry;
export type Routing = api.NotifyRouting;
export type Delivery = api.NotifyDelivery;

export type ErrorOrigin = api.ErrorcountOrigin;
export type ErrorGroup = api.ErrorcountGroup;
export type ErrorGroups = api.ErrorsResponse;

export type Finding = api.FindingsFinding;

export type Review = api.IncidentsReview;
export type Incident = api.IncidentsIncident;
export type History = api.IncidentsHistory;

export type Tokens = api.GenaiTokens;
export type Usage = api.GenaiUsage;

export type Conditions = Omit<NewMute, 'for' | 'comment'>;
export type Mute = api.NotifyMute;
export type NewMute = api.NotifyMuteRequest;

export type Names = api.NamesResponse;
