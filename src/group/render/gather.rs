//! Renders a scrape body: the families of all groups, merged with the replica's self-metrics.
//!
//! Families are sorted by name, and their samples by grouping key. Rendered and compressed output is
//! cached per chunk, so a scrape renders only what has changed and copies the rest:
//!
//! * Small families share a chunk of the family list, which caches them as one piece.
//! * A large family has its own chunk, which caches its header. Its samples are cached in the chunks
//!   of its members, and in compressed form also in the pages of those chunks.

use std::borrow::Cow;
use std::sync::Arc;

use crate::exposition::FamilyHeader;
use crate::exposition::name::Escaping;
use crate::exposition::negotiate::{Encoding, Format};
use crate::exposition::protobuf::{write_delimited, write_delimited_header};
use crate::exposition::prototext::{self, Layout};
use crate::exposition::text::render::{write_header, write_samples};
use crate::exposition::wire::{MetricsIter, encode_metrics};
use crate::group::check::suffix_collision;
use crate::group::chunked::{Chunk, Page};
use crate::group::model::FamilyMember;
use crate::group::render::body::{Body, Exposition};
use crate::group::render_cache::deflate::Deflated;
use crate::group::render_cache::{CachedEncoding, ChunkInfo, RenderCache};
use crate::group::state::{FamilyEntry, View};
use crate::instrument::fault_injection::{self, Bug};
use crate::pb::client::{MetricFamily, MetricType};

impl View {
    /// Renders a scrape body, merging in the replica's `self_metrics`. If a self-metric has the
    /// name of a stored family, its header wins and its samples come first. It is omitted if the types
    /// differ, or if its sample names would collide with a stored family's.
    pub fn exposition(
        &self,
        self_metrics: &[MetricFamily],
        format: Format,
        gzip: bool,
    ) -> Exposition {
        let options = RenderOptions { gzip, keep: true };
        self.exposition_within(self_metrics, format, options, &mut |_| true).unwrap_or_default()
    }

    /// Like [`View::exposition`], within a memory budget. `reserve` is called repeatedly with the total
    /// bytes that the body does not share with the state; if it returns false, the result is `None`.
    pub fn exposition_within(
        &self,
        self_metrics: &[MetricFamily],
        format: Format,
        options: RenderOptions,
        reserve: &mut dyn FnMut(usize) -> bool,
    ) -> Option<Exposition> {
        let mut self_metrics = encode_self_metrics(self_metrics);
        let stored = |name: &str| self.families.get(name).map(|family| family.kind);
        self_metrics.retain(|it| suffix_collision(it.name, it.kind, stored).is_none());
        self_metrics.sort_by(|a, b| a.name.cmp(b.name));
        let body = Body::new(options.gzip, options.keep, reserve);
        let mut gatherer = Gatherer { body, format };
        let mut self_metrics = &*self_metrics;
        for chunk in self.families.list().chunks() {
            if !gatherer.body.try_reserve(0) {
                return None;
            }
            let last = chunk.entries().last().map_or("", |entry| &*entry.name);
            let first = chunk.entries().first().map_or("", |entry| &*entry.name);
            let (before, rest) = split_at_name(self_metrics, |name| name < first);
            let (within, after) = split_at_name(rest, |name| name <= last);
            gatherer.write_self_metrics(before);
            if within.is_empty() {
                gatherer.write_chunk(chunk);
            } else {
                gatherer.write_mixed(chunk.entries(), within);
            }
            self_metrics = after;
        }
        gatherer.write_self_metrics(self_metrics);
        gatherer.body.finish()
    }

    /// The size of all render caches in bytes. Visits every chunk.
    pub fn cache_bytes(&self) -> u64 {
        let per_chunk = self.families.list().chunks().map(|chunk| {
            let large = chunk.entries().iter().filter(|family| family.is_large());
            let pages = large.flat_map(|family| family.members.pages());
            let page_bytes = |page: &Page<FamilyMember>| {
                let chunks = page.iter().map(|chunk| chunk.cache().bytes());
                page.cache().bytes() + chunks.sum::<usize>()
            };
            chunk.cache().bytes() + pages.map(page_bytes).sum::<usize>()
        });
        per_chunk.sum::<usize>() as u64
    }
}

/// Options for rendering a scrape body.
#[derive(Debug, Clone, Copy)]
pub struct RenderOptions {
    /// Whether to compress the body.
    pub gzip: bool,
    /// Whether to cache new renderings for the next scrape. Existing caches are used either way.
    pub keep: bool,
}

/// A family of the replica's self-metrics, with its metrics encoded.
struct SelfMetric<'a> {
    name: &'a str,
    help: &'a str,
    kind: MetricType,
    metrics: Vec<u8>,
}

fn encode_self_metrics(families: &[MetricFamily]) -> Vec<SelfMetric<'_>> {
    let with_metrics = families.iter().filter(|family| !family.metric.is_empty());
    let encoded = with_metrics.map(|family| SelfMetric {
        name: family.name(),
        help: family.help(),
        kind: family.r#type(),
        metrics: encode_metrics(&family.metric),
    });
    encoded.collect()
}

/// Splits sorted self-metrics before the first one whose name fails `is_first`.
fn split_at_name<'a, 'b>(
    self_metrics: &'a [SelfMetric<'b>],
    is_first: impl Fn(&str) -> bool,
) -> (&'a [SelfMetric<'b>], &'a [SelfMetric<'b>]) {
    let at = self_metrics.partition_point(|it| is_first(it.name));
    self_metrics.split_at_checked(at).unwrap_or_default()
}

/// Renders families into a scrape body in one format.
struct Gatherer<'r> {
    body: Body<'r>,
    format: Format,
}

impl Gatherer<'_> {
    /// The requested encoding, if renderings in it can be cached.
    fn cached_encoding(&self) -> Option<CachedEncoding> {
        match self.format.encoding {
            Encoding::Text => Some(CachedEncoding::Text),
            Encoding::ProtoDelimited => Some(CachedEncoding::Delimited),
            Encoding::ProtoText | Encoding::ProtoCompact => None,
        }
    }

    /// Like `cached_encoding`, but also `None` if a chunk's output depends on the escaping scheme.
    fn cacheable_encoding(&self, info: &ChunkInfo) -> Option<CachedEncoding> {
        let encoding = self.cached_encoding()?;
        let as_stored =
            encoding == CachedEncoding::Delimited && self.format.escaping == Escaping::AllowUtf8;
        (as_stored || !info.needs_escaping).then_some(encoding)
    }

    fn write_chunk(&mut self, chunk: &Chunk<Arc<FamilyEntry>>) {
        match chunk.entries() {
            [family] if family.is_large() => self.write_large(family, Some(chunk.cache()), None),
            families => self.write_small(families, chunk.cache()),
        }
    }

    /// Renders small families that share a chunk.
    fn write_small(&mut self, families: &[Arc<FamilyEntry>], cache: &RenderCache) {
        let info = cache.info(|| ChunkInfo {
            needs_escaping: families.iter().any(|family| family.needs_escaping()),
            help: None,
        });
        if let Some(encoding) = self.cacheable_encoding(info) {
            let format = self.format;
            self.body.append_cached(cache.for_encoding(encoding), |out| {
                for family in families {
                    write_family(out, format, Some(family), None);
                }
            });
        } else {
            for family in families {
                self.write_family(Some(family), None);
            }
        }
    }

    /// Renders a chunk interleaved with self-metrics. Only the samples of large families are cached.
    fn write_mixed(&mut self, families: &[Arc<FamilyEntry>], mut self_metrics: &[SelfMetric<'_>]) {
        for family in families {
            let (before, rest) = split_at_name(self_metrics, |name| name < &*family.name);
            let (same, after) = split_at_name(rest, |name| name <= &*family.name);
            self.write_self_metrics(before);
            let same = same.first().filter(|it| it.kind == family.kind);
            if family.is_large() {
                self.write_large(family, None, same);
            } else {
                self.write_family(Some(family), same);
            }
            self_metrics = after;
        }
        self.write_self_metrics(self_metrics);
    }

    /// Renders a family whose samples are cached per chunk. `cache` holds its header.
    fn write_large(
        &mut self,
        family: &FamilyEntry,
        cache: Option<&RenderCache>,
        self_metric: Option<&SelfMetric<'_>>,
    ) {
        let info = ChunkInfo { needs_escaping: family.needs_escaping(), help: None };
        let Some(encoding) = self.cached_encoding() else {
            return self.write_family(Some(family), self_metric);
        };
        let cacheable_encoding = self.cacheable_encoding(&info);
        if encoding == CachedEncoding::Delimited && cacheable_encoding.is_none() {
            // The family's length prefix depends on the escaped names.
            return self.write_family(Some(family), self_metric);
        }
        let format = self.format;
        match cache.filter(|_| self_metric.is_none() && cacheable_encoding.is_some()) {
            Some(cache) => self.body.append_cached(cache.for_encoding(encoding), |out| {
                write_preamble(out, format, Some(family), None);
            }),
            None => write_preamble(self.body.buffer(), format, Some(family), self_metric),
        }
        for page in family.members.pages() {
            if !self.body.try_reserve(0) {
                return;
            }
            match cacheable_encoding.filter(|_| self.body.is_compressed()) {
                Some(encoding) => self.write_page(page, encoding),
                None => page.iter().for_each(|chunk| self.write_chunk_samples(chunk)),
            }
        }
    }

    /// Appends the compressed samples of a page. All its chunks must be cacheable in `encoding`.
    fn write_page(&mut self, page: &Page<FamilyMember>, encoding: CachedEncoding) {
        let (format, joined) = (self.format, page.cache().for_encoding(encoding));
        if !self.body.is_caching() && joined.get().is_none() {
            page.iter().for_each(|chunk| self.write_chunk_samples(chunk));
            return;
        }
        let joined = joined.get_or_init(|| {
            Deflated::join(page.iter().map(|chunk| {
                self.body.deflated(chunk.cache().for_encoding(encoding), |out| {
                    write_members(out, format, chunk.entries());
                })
            }))
        });
        self.body.append_compressed(joined);
    }

    /// Renders the samples of one chunk of a large family.
    fn write_chunk_samples(&mut self, chunk: &Chunk<FamilyMember>) {
        let format = self.format;
        let render = |out: &mut Vec<u8>| write_members(out, format, chunk.entries());
        // Rendering uncompressed protobuf is only a copy, so a cache would not be faster.
        let is_copy =
            self.cached_encoding() == Some(CachedEncoding::Delimited) && !self.body.is_compressed();
        let cacheable_encoding = self.cacheable_encoding(chunk_info(chunk)).filter(|_| !is_copy);
        // Uncached output needs a reservation before its length is known.
        let is_uncached = cacheable_encoding.is_none() || !self.body.is_caching();
        if !self.body.try_reserve(if is_uncached { estimate_rendered_bytes(chunk) } else { 0 }) {
            return;
        }
        match cacheable_encoding {
            Some(encoding) => self.body.append_cached(chunk.cache().for_encoding(encoding), render),
            None => render(self.body.buffer()),
        }
    }

    fn write_self_metrics(&mut self, self_metrics: &[SelfMetric<'_>]) {
        for self_metric in self_metrics {
            self.write_family(None, Some(self_metric));
        }
    }

    fn write_family(&mut self, family: Option<&FamilyEntry>, self_metric: Option<&SelfMetric<'_>>) {
        match self.format.encoding {
            Encoding::ProtoText => self.write_prototext(Layout::Multiline, family, self_metric),
            Encoding::ProtoCompact => self.write_prototext(Layout::Compact, family, self_metric),
            Encoding::Text | Encoding::ProtoDelimited => {
                // The family is written in one piece, and assembled in a buffer first if names are escaped.
                let bytes = family.map_or(0, |family| to_usize(family.bytes));
                if self.body.try_reserve(bytes.saturating_mul(3)) {
                    write_family(self.body.buffer(), self.format, family, self_metric);
                }
            }
        }
    }

    /// Writes protobuf text metric by metric, because it is several times the stored size.
    fn write_prototext(
        &mut self,
        layout: Layout,
        family: Option<&FamilyEntry>,
        self_metric: Option<&SelfMetric<'_>>,
    ) {
        let Some(header) = header(family, self_metric) else { return };
        let escaping = self.format.escaping;
        prototext::write_header(self.body.buffer(), layout, header, escaping);
        let first = self_metric.map(|it| Cow::Borrowed(&*it.metrics));
        let stored = members(family).map(|member| member.family.metrics());
        for metrics in first.into_iter().chain(stored) {
            for metric in MetricsIter::new(&metrics).map_while(|metric| metric.decode()) {
                if !self.body.try_reserve(0) {
                    return;
                }
                prototext::write_metric(self.body.buffer(), layout, &metric, escaping);
            }
        }
        self.body.buffer().push(b'\n');
    }
}

fn chunk_info(chunk: &Chunk<FamilyMember>) -> &ChunkInfo {
    let mut helps = chunk.entries().iter().map(|member| &member.family.help);
    chunk.cache().info(|| ChunkInfo {
        needs_escaping: chunk.entries().iter().any(|member| member.family.needs_escaping),
        help: helps.find(|help| !help.is_empty()).map(Arc::clone),
    })
}

/// Estimates the rendered size of a chunk's samples.
fn estimate_rendered_bytes(chunk: &Chunk<FamilyMember>) -> usize {
    let stored: usize = chunk.entries().iter().map(|member| member.family.metrics.len()).sum();
    stored.saturating_mul(2)
}

fn to_usize(bytes: u64) -> usize {
    usize::try_from(bytes).unwrap_or(usize::MAX)
}

/// The members of a family in exposition order.
fn members(family: Option<&FamilyEntry>) -> impl Iterator<Item = &FamilyMember> {
    let members = family.into_iter().flat_map(|family| family.members.iter());
    fault_injection::shuffle_if_enabled(Bug::HashOrder, members, |member| member.family.mark.into())
}

/// Writes a stored family, a self-metric or both merged, as text or delimited protobuf, without caching.
fn write_family(
    out: &mut Vec<u8>,
    format: Format,
    family: Option<&FamilyEntry>,
    self_metric: Option<&SelfMetric<'_>>,
) {
    let escaped = family.is_some_and(FamilyEntry::needs_escaping);
    let escaped = format.escaping != Escaping::AllowUtf8 && (escaped || self_metric.is_some());
    if format.encoding == Encoding::Text || !escaped {
        write_preamble(out, format, family, self_metric);
        return write_members(out, format, members(family));
    }
    let Some(header) = header(family, self_metric) else { return };
    let mut metrics = self_metric.map_or_else(Vec::new, |it| it.metrics.clone());
    for member in members(family) {
        metrics.extend_from_slice(&member.family.metrics());
    }
    write_delimited(out, header, &metrics, format.escaping);
}

/// Writes what precedes a family's stored samples: the header and any self-metric samples.
fn write_preamble(
    out: &mut Vec<u8>,
    format: Format,
    family: Option<&FamilyEntry>,
    self_metric: Option<&SelfMetric<'_>>,
) {
    let Some(header) = header(family, self_metric) else { return };
    let FamilyHeader { name, help, kind } = header;
    let samples = self_metric.map_or(&[][..], |it| &it.metrics);
    if format.encoding == Encoding::Text {
        write_header(out, name, help, kind, format.escaping);
        write_samples(out, name, kind, samples, format.escaping);
        return;
    }
    let stored_bytes = family.map_or(0, |family| to_usize(family.bytes));
    write_delimited_header(out, header, samples.len() + stored_bytes, format.escaping);
    out.extend_from_slice(samples);
}

/// Writes the stored samples of these members.
fn write_members<'a>(
    out: &mut Vec<u8>,
    format: Format,
    members: impl IntoIterator<Item = &'a FamilyMember>,
) {
    for FamilyMember { family, .. } in members {
        if format.encoding == Encoding::Text {
            write_samples(out, &family.name, family.kind, &family.metrics(), format.escaping);
        } else {
            out.extend_from_slice(&family.metrics());
        }
    }
}

/// The header of a family; `None` if it has no samples.
fn header<'a>(
    family: Option<&'a FamilyEntry>,
    self_metric: Option<&'a SelfMetric<'_>>,
) -> Option<FamilyHeader<'a>> {
    if let Some(&SelfMetric { name, help, kind, .. }) = self_metric {
        return Some(FamilyHeader { name, help, kind });
    }
    let family = family.filter(|family| family.series > 0)?;
    let help = family.members.chunks().find_map(|chunk| chunk_info(chunk).help.as_deref());
    Some(FamilyHeader { name: &family.name, help: help.unwrap_or(""), kind: family.kind })
}
