import{v as r,x as i,i as t}from"./index-BQC31mIQ.js";const m=(e,a,s)=>r("api/clew/services",{...i(e),...a&&t(a)},s);export{m as g};
